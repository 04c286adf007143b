package backups

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"barnabas/internal/host/objectstore"
	"barnabas/internal/storage/backupstore"
	"barnabas/internal/storage/remotesegment"
)

// Place is where a backup is.
type Place struct {
	*backupstore.Store
	Location string
	// Properties open the same store on a broker: their paths are absolute.
	Properties map[string]string
}

// Open takes s3://BUCKET/PREFIX or a directory, and the properties of a store config file.
func Open(location string, given map[string]string) (p *Place, err error) {
	p = &Place{Properties: map[string]string{}}
	for name, value := range given {
		if value = strings.TrimSpace(value); strings.HasSuffix(name, ".file") && value != "" {
			if value, err = filepath.Abs(value); err != nil {
				return nil, err
			}
		}
		p.Properties[strings.TrimPrefix(name, "rsm.config.")] = value
	}
	named := map[string]string{"storage.root": "", "storage.s3.bucket.name": "", "key.prefix": ""}
	scheme, rest, isURL := strings.Cut(location, "://")
	switch bucket, prefix, _ := strings.Cut(strings.TrimRight(rest, "/"), "/"); {
	case strings.EqualFold(scheme, "s3") && bucket != "":
		p.Location = "s3://" + strings.TrimRight(rest, "/")
		named["storage.backend.class"], named["storage.s3.bucket.name"], named["key.prefix"] = remotesegment.S3Class, bucket, prefix
		// Brokers without that variable would send their requests to Amazon.
		if _, endpoint := objectstore.EndpointVariable("S3"); endpoint != "" {
			if _, set := p.Properties["storage.s3.endpoint.url"]; !set {
				p.Properties["storage.s3.endpoint.url"] = endpoint
			}
		}
	case isURL || location == "" || strings.HasPrefix(location, "s3:"):
		return nil, fmt.Errorf("%.200q is neither s3://BUCKET/PREFIX nor a directory", location)
	default:
		if p.Location, err = filepath.Abs(location); err != nil {
			return nil, err
		} else if _, err := os.Stat(p.Location); err != nil {
			return nil, fmt.Errorf("%w; create or mount the directory", err)
		}
		named["storage.backend.class"], named["storage.root"] = remotesegment.DirectoryClass, p.Location
	}
	for _, name := range slices.Sorted(maps.Keys(named)) {
		if value, set := p.Properties[name]; set && strings.TrimRight(value, "/") != named[name] {
			return nil, fmt.Errorf("%s in the store config contradicts %s; remove that key", name, p.Location)
		} else if named[name] != "" {
			p.Properties[name] = named[name]
		}
	}
	if p.Store, err = backupstore.Open(p.Properties); err != nil {
		return nil, fmt.Errorf("%s: %w", p.Location, err)
	}
	return p, nil
}

// BrokerNeeds says what brokers need to read the place themselves.
func (p *Place) BrokerNeeds() (needs []string) {
	if root := p.Properties["storage.root"]; root != "" {
		needs = append(needs, "the directory "+root+", mounted at that path and readable by its user")
	} else if p.Properties["storage.aws.secret.access.key"] != "" {
		needs = append(needs, "the same password.encoder.secret, which encrypts the secret key in ZooKeeper (or use storage.aws.credentials.file)")
	} else if p.Properties["storage.aws.credentials.file"] == "" {
		needs = append(needs, "credentials of its own, since those of this command's environment are not passed on (or put keys in --store-config)")
	}
	for _, name := range slices.Sorted(maps.Keys(p.Properties)) {
		if strings.HasSuffix(name, ".file") {
			needs = append(needs, "the file "+p.Properties[name])
		}
	}
	return needs
}

// Hold keeps the writer from expiring a point until release is called, which is needed after an error too.
func (p *Place) Hold(ctx context.Context, point backupstore.PointName) (release func(), err error) {
	hold := backupstore.Hold{Point: point}
	err = hold.Renew(ctx, p.Store)
	ctx, cancel := context.WithCancel(ctx)
	var renewing sync.WaitGroup
	renewing.Go(func() {
		for {
			select {
			case <-ctx.Done():
				return
			case <-time.After(time.Minute):
				_ = hold.Renew(ctx, p.Store) // the last one lasts for many more attempts
			}
		}
	})
	return func() {
		cancel()
		renewing.Wait()
		hold.Release(p.Store)
	}, err
}
