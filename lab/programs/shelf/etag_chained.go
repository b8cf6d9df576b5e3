//go:build !release1

package main

import (
	"fmt"
	"hash/crc32"
)

// chainedEtag implements feature level 2, where every write changes the ETag, even if the value is the same.
func chainedEtag(previous, value string) string {
	return fmt.Sprintf("%08x", crc32.ChecksumIEEE([]byte(previous+"\n"+value)))
}
