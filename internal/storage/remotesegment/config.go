package remotesegment

import (
	"cmp"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"barnabas/config"
	"barnabas/config/textfile"
	"barnabas/internal/host/objectstore"
	"barnabas/internal/security/ssl"
)

// The Java classes whose configs and layout this package implements.
const (
	ManagerClass   = "io.aiven.kafka.tieredstorage.RemoteStorageManager"
	S3Class        = "io.aiven.kafka.tieredstorage.storage.s3.S3Storage"
	DirectoryClass = "io.aiven.kafka.tieredstorage.storage.filesystem.FileSystemStorage"
)

const (
	defaultChunkSize = 4 << 20
	maxChunkSize     = math.MaxInt32 / 2
)

// Config is a validated set of rsm.config.* keys.
type Config struct {
	// Directory is the root of the directory back end. It is empty for S3.
	Directory string
	// CacheBytes is the size that is configured for the cache of records in memory, or 0.
	CacheBytes int64
	// Ignored has the full names of the keys that have no effect, such as those of the plugin's disk cache.
	Ignored []string

	store                       objectstore.Store
	prefix                      string
	maskPrefix                  bool
	chunkSize, uploadRate       int64
	partSize                    int64 // 0 for a directory
	compress, compressHeuristic bool
	keys                        *keyRing
	customFields                []string
}

// ParseConfig validates the properties whose names start with prefix, which is "rsm.config." unless
// remote.log.storage.manager.impl.prefix changes it. It reads key files and checks that the root
// directory exists, but does no network I/O. Its error names the key and never contains a secret.
func ParseConfig(properties map[string]string, prefix string) (*Config, error) {
	p := &parser{prefix: prefix, unread: map[string]string{}}
	for name, value := range properties {
		if name, ok := strings.CutPrefix(name, prefix); ok {
			p.unread[name] = strings.TrimSpace(value)
		}
	}
	if format := p.text("segment.format"); format != "" && format != "kafka" {
		p.refuse("segment.format", "the format %q is not supported, only kafka", format)
	}
	c := &Config{
		prefix:            p.text("key.prefix"),
		maskPrefix:        p.boolean("key.prefix.mask", false),
		chunkSize:         cmp.Or(p.number("chunk.size", 1, maxChunkSize), defaultChunkSize),
		uploadRate:        p.number("upload.rate.limit.bytes.per.second", 1<<20, math.MaxInt32),
		compress:          p.boolean("compression.enabled", false),
		compressHeuristic: p.boolean("compression.heuristic.enabled", false),
		customFields:      p.list("custom.metadata.fields.include"),
	}
	if c.compressHeuristic && !c.compress {
		p.refuse("compression.heuristic.enabled", "it needs %scompression.enabled=true", prefix)
	}
	for _, field := range c.customFields {
		if !slices.Contains(customFieldNames, field) {
			p.refuse("custom.metadata.fields.include", "%q is not one of %s", field, strings.Join(customFieldNames, ", "))
		}
	}
	// The size of the plugin's disk cache would be far too much memory, and -1 means no limit.
	if name := "fetch.chunk.cache.size"; !strings.Contains(p.unread["fetch.chunk.cache.class"], "Disk") && p.unread[name] != "-1" {
		c.CacheBytes = p.number(name, 0, math.MaxInt64)
	}
	p.encryption(c)
	p.backEnd(c)
	for _, name := range slices.Sorted(maps.Keys(p.unread)) {
		ofOtherBackEnd := c.Directory != "" && strings.HasPrefix(name, "storage.")
		if sensitiveKey.MatchString(name) && !harmlessKey.MatchString(name) && !ofOtherBackEnd {
			p.refuse(name, "this key is not supported, and ignoring it could affect security or the names of objects; %s", p.remedy(name))
		}
		c.Ignored = append(c.Ignored, prefix+name)
	}
	if p.err != nil {
		return nil, p.err
	}
	return c, nil
}

// A key that was not read stops the start if it is sensitive, unless it is also harmless. Uploads
// always carry Content-MD5, so the plugin's switches for checksums are harmless.
var (
	sensitiveKey = regexp.MustCompile(`(?i)crypt|prefix|proxy|credential|endpoint|\b(key|aws|sse|kms|acl|ssl|tls)\b`)
	harmlessKey  = regexp.MustCompile(`^(fetch\.|iceberg\.|structure\.provider\.|storage\.(gcs|azure)\.|` +
		`(storage\.)?aws\.checksum\.check\.enabled$|encryption\.key\.(pair\.id|pairs|pairs\..*\.(public|private)\.key\.file)$)`)
)

// sections matches what people add to or leave out of the name of a key.
var sections = regexp.MustCompile(`^(storage\.)?(s3\.|aws\.)?`)

// remedy says what to do with a key that is not supported.
func (p *parser) remedy(name string) string {
	for _, known := range p.known {
		if sections.ReplaceAllString(known, "") == sections.ReplaceAllString(name, "") {
			return fmt.Sprintf("Aiven's plug-in ignores it, so remove it to keep using that plug-in's objects, or rename it to %s%s", p.prefix, known)
		}
	}
	return "remove it, or correct its name (docs/tiered-storage.md#the-store)"
}

// BufferBytes estimates the memory that one upload and one download need for their buffers.
func (c *Config) BufferBytes() (upload, download int64) {
	if c.compress || c.keys != nil {
		upload, download = 3*c.chunkSize, 2*c.chunkSize
	}
	return upload + c.partSize, download
}

func (p *parser) encryption(c *Config) {
	_, decided := p.unread["encryption.enabled"]
	if p.boolean("encryption.enabled", false) {
		c.keys = p.keyRing()
	} else if !decided && p.unread["encryption.key.pair.id"] != "" {
		p.refuse("encryption.enabled", "a key pair is configured, so set this to true, or to false to store segments unencrypted")
	}
}

func (p *parser) backEnd(c *Config) {
	class := p.text("storage.backend.class")
	if class == "" {
		class = DirectoryClass
		for name := range p.unread {
			if strings.HasPrefix(name, "storage.s3.") {
				class = S3Class
			}
		}
		if class == S3Class && p.unread["storage.root"] != "" {
			p.refuse("storage.backend.class", "it is required when both a directory and S3 are configured")
		}
	}
	switch class {
	case S3Class:
		s3 := p.s3()
		c.partSize = int64(cmp.Or(s3.PartSize, objectstore.DefaultPartSize))
		store, err := objectstore.NewS3(s3)
		if errors.Is(err, objectstore.ErrBucketName) {
			p.check("storage.s3.bucket.name", err)
		}
		p.check("storage.s3.endpoint.url", err)
		c.store = store
	case DirectoryClass:
		c.Directory = p.text("storage.root")
		if c.Directory == "" {
			p.refuse("storage.root", "set it to a directory that all brokers share, or set %sstorage.s3.bucket.name", p.prefix)
		} else if info, err := os.Stat(c.Directory); err != nil {
			p.refuse("storage.root", "%v; create or mount the directory", err)
		} else if !info.IsDir() {
			p.refuse("storage.root", "%s is not a directory", c.Directory)
		}
		if !fs.ValidPath(strings.TrimPrefix(c.prefix, "./") + "topic") {
			p.refuse("key.prefix", "it must be a relative path below %sstorage.root", p.prefix)
		}
		c.store = objectstore.Directory(c.Directory)
	default:
		p.refuse("storage.backend.class", "the back end %s is not supported, only %s and %s", class, S3Class, DirectoryClass)
	}
}

func (p *parser) s3() objectstore.S3Config {
	millis := func(name string) time.Duration {
		return time.Duration(min(p.number(name, 1, math.MaxInt64), math.MaxInt32)) * time.Millisecond
	}
	c := objectstore.S3Config{
		Bucket:               p.required("storage.s3.bucket.name"),
		Region:               p.text("storage.s3.region"),
		StorageClass:         p.text("storage.s3.storage.class"),
		PartSize:             int(p.number("storage.s3.multipart.upload.part.size", 5<<20, math.MaxInt32)),
		CallTimeout:          millis("storage.s3.api.call.timeout"),
		AttemptTimeout:       millis("storage.s3.api.call.attempt.timeout"),
		SkipCertificateCheck: !p.boolean("storage.aws.certificate.check.enabled", true),
		Credentials:          p.credentials(),
	}
	if c.StorageClass == "EXPRESS_ONEZONE" {
		p.refuse("storage.s3.storage.class", "directory buckets are not supported, since they lack Content-MD5; use a general purpose bucket")
	} else if c.StorageClass != "" && !slices.Contains(storageClasses, c.StorageClass) {
		p.refuse("storage.s3.storage.class", "%q is not one of the classes that can be read without a restore: %s",
			c.StorageClass, strings.Join(storageClasses, ", "))
	}
	if name := "storage.s3.path.style.access.enabled"; p.unread[name] != "" {
		c.PathStyle = new(p.boolean(name, false))
	}
	c.Endpoint = p.endpoint()
	if c.Endpoint == nil || c.Endpoint.Scheme == "https" {
		var err error
		if c.Trusted, err = javaTrustAnchors(); p.err == nil {
			p.err = err
		}
	}
	return c
}

// endpoint returns the endpoint of the config or else of the environment, or nil for Amazon's.
func (p *parser) endpoint() *url.URL {
	const name = "storage.s3.endpoint.url"
	variable, text := objectstore.EndpointVariable("S3")
	subject := "it is not set, so $" + variable
	// An empty endpoint, as from an unset variable, must not send the records to Amazon.
	if p.has(name) {
		subject, text = "it", p.text(name)
	} else if text == "" {
		return nil
	}
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" || u.User != nil ||
		strings.Trim(u.Path, "/")+u.RawQuery+u.Fragment != "" {
		p.refuse(name, "%s must be http://HOST[:PORT] or https://HOST[:PORT], without a user or a path", subject)
		return nil
	}
	return &url.URL{Scheme: u.Scheme, Host: u.Host}
}

// javaTrustAnchors returns the certificates with which the plug-in would verify the store.
func javaTrustAnchors() ([]*x509.Certificate, error) {
	java, err := config.ReadJava(config.ServerJavaOptions())
	if err != nil {
		return nil, err
	}
	return ssl.Runtime{System: java.System}.TrustAnchors()
}

var storageClasses = []string{
	"STANDARD", "REDUCED_REDUNDANCY", "STANDARD_IA", "ONEZONE_IA", "INTELLIGENT_TIERING", "GLACIER_IR", "OUTPOSTS", "SNOW",
	"FSX_OPENZFS",
}

const providerPackage = "software.amazon.awssdk.auth.credentials."

var providerClasses = map[string]objectstore.Source{
	providerPackage + "DefaultCredentialsProvider":              "",
	providerPackage + "EnvironmentVariableCredentialsProvider":  objectstore.Environment,
	providerPackage + "WebIdentityTokenFileCredentialsProvider": objectstore.WebIdentity,
	providerPackage + "ProfileCredentialsProvider":              objectstore.Profile,
	providerPackage + "ContainerCredentialsProvider":            objectstore.Container,
	providerPackage + "InstanceProfileCredentialsProvider":      objectstore.InstanceProfile,
	providerPackage + "AnonymousCredentialsProvider":            objectstore.Anonymous,
}

func (p *parser) credentials() (c objectstore.Credentials) {
	const idName, secretName = "storage.aws.access.key.id", "storage.aws.secret.access.key"
	const fileName, className = "storage.aws.credentials.file", "storage.aws.credentials.provider.class"
	// An empty key, as from an unset variable, must not make the broker use the machine's identity.
	_, hasID := p.unread[idName]
	_, hasSecret := p.unread[secretName]
	keys := objectstore.Keys{ID: p.text(idName), Secret: p.text(secretName), SessionToken: p.text("storage.aws.session.token")}
	static, file, class := hasID || hasSecret || keys.SessionToken != "", p.text(fileName), p.text(className)
	switch {
	case static && (file != "" || class != "") || file != "" && class != "":
		p.refuse("storage.aws.*", "set only one of access.key.id, credentials.file and credentials.provider.class")
	case static:
		if keys.ID == "" || keys.Secret == "" {
			p.refuse(idName, "it and %s%s must both have a value", p.prefix, secretName)
		}
		c.Keys = func() (objectstore.Keys, error) { return keys, nil }
	case file != "":
		c.Keys = func() (objectstore.Keys, error) { return readCredentials(file) }
		_, err := c.Keys()
		p.check(fileName, err)
	case class != "":
		var known bool
		c.Source, known = providerClasses[class]
		if !known {
			p.refuse(className, "the provider %s is not supported", class)
		}
	}
	return c
}

// readCredentials reads a properties file whose keys may have their full or their short names.
func readCredentials(path string) (objectstore.Keys, error) {
	properties, err := textfile.ReadProperties(path)
	get := func(name string) string {
		return strings.TrimSpace(cmp.Or(properties["rsm.config.storage."+name], properties[name]))
	}
	keys := objectstore.Keys{ID: get("aws.access.key.id"), Secret: get("aws.secret.access.key"), SessionToken: get("aws.session.token")}
	if err == nil && (keys.ID == "" || keys.Secret == "") {
		err = errors.New(path + " lacks aws.access.key.id or aws.secret.access.key")
	}
	for _, value := range []string{keys.ID, keys.Secret, keys.SessionToken} {
		if n := len(value); err == nil && n > 1 && value[0] == value[n-1] && strings.ContainsAny(value[:1], `"'`) {
			err = errors.New(path + " has a value in quotes; remove them, since a properties file keeps them in the value")
		}
	}
	return keys, err
}

// parser removes each key that it reads, and keeps the first error.
type parser struct {
	prefix string
	unread map[string]string
	known  []string // the keys that were looked for
	err    error
}

func (p *parser) check(name string, err error) {
	if err != nil && p.err == nil {
		p.err = fmt.Errorf("%s%s: %w", p.prefix, name, err)
	}
}

func (p *parser) refuse(name, format string, args ...any) { p.check(name, fmt.Errorf(format, args...)) }

func (p *parser) text(name string) string {
	p.known = append(p.known, name)
	defer delete(p.unread, name)
	return p.unread[name]
}

func (p *parser) has(name string) bool {
	p.known = append(p.known, name)
	_, set := p.unread[name]
	return set
}

func (p *parser) required(name string) string {
	value := p.text(name)
	if value == "" {
		p.refuse(name, "a value is required")
	}
	return value
}

func (p *parser) list(name string) (items []string) {
	for item := range strings.SplitSeq(p.text(name), ",") {
		item = strings.TrimSpace(item)
		if item != "" && !slices.Contains(items, item) {
			items = append(items, item)
		}
	}
	return items
}

func (p *parser) boolean(name string, otherwise bool) bool {
	if !p.has(name) {
		return otherwise
	}
	value := strings.ToLower(p.text(name))
	if value != "true" && value != "false" {
		p.refuse(name, "%q is neither true nor false", textfile.Excerpt(value))
	}
	return value == "true"
}

// number returns 0 for a key that is not set.
func (p *parser) number(name string, least, most int64) int64 {
	if !p.has(name) {
		return 0
	}
	text := p.text(name)
	value, err := strconv.ParseInt(text, 10, 64)
	if err != nil || value < least || value > most {
		p.refuse(name, "%q is not a whole number from %d to %d", textfile.Excerpt(text), least, most)
	}
	return value
}
