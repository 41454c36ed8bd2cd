// Package pki manages identities: the cluster's certificate authority, the certificates that it
// issues, the tokens with which machines and people get one, and TLS configurations made of them.
//
// A certificate's common name is a name, its organization the role. The issuer sets both; the
// request has only a public key and addresses. A token pins the authority by the hash of its public
// key, so that the very first connection is already safe. The package knows neither objects nor
// HTTP: cluster/api decides who gets a certificate, cluster/master and node/agent keep theirs on
// disk through Identity, which renews it while everything runs.
//
// A rotation replaces the CA in steps; see Phase. Each master stores its step with its key. All
// other members learn which CAs to trust from the chains that the masters present.
package pki
