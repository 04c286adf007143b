package main

import (
	"bytes"
	"crypto/md5"
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"os"
	"sync"
	"sync/atomic"
	"time"
)

// The commands of this file store and read -bytes in objects as large as a backup's, -n at a time, below
// the URL -bucket.

const objectBytes = 32 << 20

func eachObject(transfer func(client *http.Client, url string)) {
	client := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: *n}}
	count, t0 := (*total+objectBytes-1)/objectBytes, time.Now()
	var next atomic.Int64
	var wg sync.WaitGroup
	for range *n {
		wg.Go(func() {
			for i := next.Add(1); i <= count; i = next.Add(1) {
				transfer(client, fmt.Sprint(*bucket, "/", i))
			}
		})
	}
	wg.Wait()
	seconds, size := time.Since(t0).Seconds(), float64(count*objectBytes)
	out(map[string]any{"seconds": seconds, "gb": size / 1e9, "mb_s": size / 1e6 / seconds})
}

func receive(to io.Writer, resp *http.Response, err error) int64 {
	check(err)
	if resp.StatusCode != http.StatusOK {
		die("%s: %s", resp.Request.URL, resp.Status)
	}
	// The wrapper hides ReadFrom, which would use a small buffer.
	size, err := io.CopyBuffer(struct{ io.Writer }{to}, resp.Body, make([]byte, 1<<20))
	check(err)
	check(resp.Body.Close())
	return size
}

// putObjects sends Content-MD5, as S3's clients do.
func putObjects() {
	content := make([]byte, objectBytes)
	rand.Read(content)
	eachObject(func(client *http.Client, url string) {
		req, err := http.NewRequest(http.MethodPut, url, bytes.NewReader(content))
		check(err)
		sum := md5.Sum(content)
		req.Header.Set("Content-MD5", base64.StdEncoding.EncodeToString(sum[:]))
		resp, err := client.Do(req)
		receive(io.Discard, resp, err)
	})
}

// getObjects writes them to files in -dir without syncing those, as a broker does.
func getObjects() {
	eachObject(func(client *http.Client, url string) {
		file, err := os.CreateTemp(*dir, "object")
		check(err)
		resp, err := client.Get(url)
		if size := receive(file, resp, err); size != objectBytes {
			die("%s has %d bytes", url, size)
		}
		check(file.Close())
	})
}
