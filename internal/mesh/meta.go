package mesh

import "crypto/sha256"

// Role tells what a member is.
type Role uint8

// Roles.
const (
	RoleServer Role = 1 << iota
	RoleAgent
)

// meta is the data about a member that is part of every membership message.
type meta struct {
	role   Role
	digest digest // of the capability document
}

type digest [12]byte

func digestOf(document []byte) digest {
	sum := sha256.Sum256(document)
	return digest(sum[:])
}

// The size is fixed: memberlist panics above 512 bytes. The layout is: version 1, role 1, unused 18,
// digest 12.
const (
	metaSize    = 32
	metaVersion = 1
	digestAt    = 20
)

func (m meta) encode() []byte {
	b := make([]byte, metaSize)
	b[0], b[1] = metaVersion, byte(m.role)
	copy(b[digestAt:], m.digest[:])
	return b
}

// decodeMeta returns the zero meta for invalid data. It ignores additional bytes, which a later
// version may add.
func decodeMeta(b []byte) meta {
	if len(b) < metaSize || b[0] == 0 {
		return meta{}
	}
	return meta{role: Role(b[1]), digest: digest(b[digestAt:])}
}
