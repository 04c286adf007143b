package container

import (
	"cmp"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"

	"software.sslmate.com/src/go-pkcs12"

	"barnabas/config/textfile"
	"barnabas/internal/security/ssl"
)

// keytoolOptions are the options with a value, by command. The first ones are required.
var keytoolOptions = map[string]struct{ required, optional string }{
	"-importcert":     {"-file -keystore -storepass", "-alias -storetype"},
	"-importkeystore": {"-srckeystore -srcstorepass -destkeystore -deststorepass", "-srcstoretype -deststoretype"},
}

// Keytool does the two steps of Java's keytool by which Helm charts turn PEM files into stores.
// Like keytool since Java 9, it writes PKCS12, which is also read where the type is JKS.
func Keytool(args []string) error {
	command, o, err := parseKeytool(args)
	if err != nil {
		return fmt.Errorf("keytool: %w", err)
	}
	var store []byte
	path := o["-keystore"]
	if command == "-importcert" {
		store, err = withCertificate(path, o["-storepass"], o["-file"], cmp.Or(o["-alias"], "mykey"))
	} else {
		path = o["-destkeystore"]
		store, err = withKey(path, o["-deststorepass"], o["-srckeystore"], o["-srcstorepass"])
	}
	if err == nil {
		err = os.WriteFile(path, store, 0o644)
	}
	if err != nil {
		return fmt.Errorf("keytool: %w", err)
	}
	return nil
}

func parseKeytool(args []string) (command string, options map[string]string, err error) {
	options = map[string]string{}
	var names []string
	for i := 0; i < len(args); i++ {
		switch name := args[i]; {
		case name == "-import" || name == "-importcert":
			command = "-importcert"
		case name == "-importkeystore":
			command = name
		case name == "-noprompt" || name == "-trustcacerts" || name == "-v":
		case !strings.HasPrefix(name, "-") || i+1 == len(args): // not quoted: it may be a password
			return "", nil, fmt.Errorf("argument %d is not supported; this image has no Java, only -importcert and -importkeystore", i+1)
		default:
			i++
			options[name], names = args[i], append(names, name)
		}
	}
	known, ok := keytoolOptions[command]
	if !ok {
		return "", nil, errors.New("this image has no Java, only -importcert and -importkeystore")
	}
	for _, name := range names {
		if !slices.Contains(strings.Fields(known.required+" "+known.optional), name) {
			return "", nil, fmt.Errorf("%s does not support %.40s in this image", command, name)
		}
	}
	for name := range strings.FieldsSeq(known.required) {
		if options[name] == "" {
			return "", nil, fmt.Errorf("%s needs %s", command, name)
		}
	}
	return command, options, nil
}

// withCertificate returns the trust store with one more certificate: the file's first, as in Java.
func withCertificate(path, password, file, alias string) ([]byte, error) {
	der, err := textfile.Config.ReadBytes(file)
	if err != nil {
		return nil, err
	}
	if block, _ := pem.Decode(der); block != nil {
		der = block.Bytes
	}
	cert, err := x509.ParseCertificate(der)
	if err != nil {
		return nil, fmt.Errorf("%s is not an X.509 certificate: %w", file, err)
	}
	entries := []pkcs12.TrustStoreEntry{{Cert: cert, FriendlyName: alias}}
	switch old, err := ssl.Load("PKCS12", path, password, ""); {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return nil, err
	case len(old.Keys) > 0:
		return nil, fmt.Errorf("%s has a key; this image adds certificates only to a trust store", path)
	default:
		for i, c := range old.Trusted {
			entries = append(entries, pkcs12.TrustStoreEntry{Cert: c, FriendlyName: fmt.Sprintf("%s-%d", alias, i+1)})
		}
	}
	return pkcs12.Modern2023.EncodeTrustStoreEntries(entries, password)
}

// withKey returns a key store with the key of source. It replaces only a key of the same subject,
// as when an init container runs again.
func withKey(path, password, source, sourcePassword string) ([]byte, error) {
	from, err := ssl.Load("PKCS12", source, sourcePassword, "")
	if err != nil {
		return nil, err
	}
	if len(from.Keys) != 1 || len(from.Keys[0].Chain) == 0 || len(from.Trusted) > 0 {
		return nil, fmt.Errorf("%s must have one key with its certificates, and nothing else", source)
	}
	key := from.Keys[0]
	switch old, err := ssl.Load("PKCS12", path, password, ""); {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return nil, err
	case len(old.Keys) != 1 || len(old.Keys[0].Chain) == 0 || len(old.Trusted) > 0 || !slices.Equal(old.Keys[0].Chain[0].RawSubject, key.Chain[0].RawSubject):
		return nil, fmt.Errorf("%s has other entries; this image writes key stores of one key", path)
	}
	return pkcs12.Modern2023.Encode(key.Private, key.Chain[0], key.Chain[1:], password)
}
