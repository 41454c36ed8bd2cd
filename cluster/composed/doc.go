// Package composed reads and writes values of secrets that consist of text and ciphertexts, such as a URL
// with an encrypted password. The language builds them, and the masters fill them in.
//
// A ciphertext stands for its plain value. It may follow prefixes of the form berth-encrypted:via:ENCODING:, which
// say how that value is escaped or trimmed, from left to right. No encoding removes more than white space or fails
// for some values, because either would let the author of a plan guess the value piece by piece.
package composed
