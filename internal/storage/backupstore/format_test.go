package backupstore

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/rsa"
	"crypto/sha3"
	"crypto/x509"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"hash/crc32"
	"os"
	"strings"
	"testing"

	"github.com/klauspost/compress/zstd"
	"github.com/stretchr/testify/require"
)

// This file is a reader that follows FORMAT.md, and uses no code of Barnabas.

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func u32(b []byte) int    { return int(binary.BigEndian.Uint32(b)) }
func i64(b []byte) int64  { return int64(binary.BigEndian.Uint64(b)) }
func crc32c(b []byte) int { return int(crc32.Checksum(b, crc32.MakeTable(crc32.Castagnoli))) }

// plainObject returns an object's content, and a function that returns the next extent of a length.
func plainObject(t *testing.T, root, key string) (content []byte, next func(length int) []byte) {
	b := must(os.ReadFile(root + "/" + key))
	require.Equal(t, "BNBK\x00\x01", string(b[:6]))
	k, c := int(binary.BigEndian.Uint16(b[6:])), u32(b[8:])
	require.Equal(t, u32(b[20:]), crc32c(b[28:28+k+c]))
	require.Equal(t, u32(b[24:]), crc32c(append([]byte(key), b[:24]...)))
	decrypt, overhead := func(b []byte) []byte { return b }, 0
	if k > 0 {
		_, wrapped, _ := strings.Cut(string(b[28:28+k]), ":")
		block, _ := pem.Decode(must(os.ReadFile("testdata/version-1/private.pem")))
		private := must(x509.ParsePKCS8PrivateKey(block.Bytes)).(*rsa.PrivateKey)
		gcm := must(cipher.NewGCM(must(aes.NewCipher(must(rsa.DecryptOAEP(sha3.New512(), nil, private, must(base64.StdEncoding.DecodeString(wrapped)), nil))))))
		decrypt, overhead = func(b []byte) []byte { return must(gcm.Open(nil, b[:12], b[12:], []byte(key))) }, 28
	}
	rest := b[28+k+c:]
	return decrypt(b[28+k : 28+k+c]), func(length int) []byte {
		stored := rest[:length+overhead]
		rest = rest[len(stored):]
		return decrypt(stored)
	}
}

// readByTheFormat returns the batches of each topic's first partition in the first point.
func readByTheFormat(t *testing.T, root string) map[string][]byte {
	type span struct{ Log, From int64 }
	var point struct {
		Topics []struct {
			Name       string
			Partitions []struct {
				Start, End int64
				Spans      []span
			}
		}
		Objects []struct {
			Writer   string
			From, To int64
		}
	}
	frame, _ := plainObject(t, root, "points/"+must(os.ReadDir(root + "/points"))[0].Name())
	unzstd := must(zstd.NewReader(nil))
	defer unzstd.Close()
	require.NoError(t, json.Unmarshal(must(unzstd.DecodeAll(frame, nil)), &point))

	type extent struct {
		from, to int64
		batches  []byte
	}
	logs := map[int64][]extent{}
	for _, r := range point.Objects {
		for n := r.From; n < r.To; n++ {
			index, next := plainObject(t, root, fmt.Sprintf("data/%012d-%s", n, r.Writer))
			for ; len(index) > 0; index = index[49:] {
				e := extent{i64(index[16:]), i64(index[24:]), next(u32(index[40:]))}
				require.Equal(t, u32(index[44:]), crc32c(e.batches))
				logs[i64(index)] = append(logs[i64(index)], e)
			}
		}
	}
	all := map[string][]byte{}
	for _, topic := range point.Topics {
		p := topic.Partitions[0]
		for position := p.Start; position < p.End; {
			log, limit := int64(0), p.End
			for _, s := range p.Spans {
				if s.From <= position {
					log = s.Log
				} else {
					limit = min(limit, s.From)
				}
			}
			var b []byte
			for _, e := range logs[log] {
				if e.from <= position && position < e.to {
					b, limit = e.batches, min(limit, e.to)
				}
			}
			require.NotEmpty(t, b, "offset %d of %s", position, topic.Name)
			for ; len(b) > 0; b = b[12+u32(b[8:]):] {
				if last := i64(b) + int64(u32(b[23:])); position <= last && last < limit {
					all[topic.Name] = append(all[topic.Name], b[:12+u32(b[8:])]...)
				}
			}
			position = limit
		}
	}
	return all
}
