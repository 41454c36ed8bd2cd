// Package compat compares what objects and plans contain with the formats that clients and nodes know. An older
// client would remove the fields that it does not know, and an older node would apply only a part of an
// object, so the masters refuse both. docs/compatibility.md describes the formats.
package compat
