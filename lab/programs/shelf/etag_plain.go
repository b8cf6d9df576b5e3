//go:build release1 || release2

package main

import (
	"fmt"
	"hash/crc32"
)

// plainEtag implements feature level 1, where the ETag depends only on the value. Clients cannot detect that
// a value changed and changed back, which level 2 fixes.
func plainEtag(_, value string) string {
	return fmt.Sprintf("%08x", crc32.ChecksumIEEE([]byte(value)))
}
