// Package decode fills the structs of package object from blocks, by the tags of their fields and
// without code for single kinds. It decides where sensitive values and placeholders may stand, and
// suggests names for unknown attributes. The caller provides the context in which expressions are
// evaluated.
//
// Its tests are slow to build, because they compile the packages that import it again.
//
//tier:long
package decode
