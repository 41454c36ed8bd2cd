// Package peerpatch finds the changes of addresses in the rules of network policies, and combines equal ones.
// Many policies admit the same peers, so a node receives each address once instead of once for each policy.
package peerpatch
