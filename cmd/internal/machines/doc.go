// Package machines plans the installation, upgrade, reboot, replacement and removal of a cluster's machines.
//
// There is no state file. The configuration has the desired machines ([Config]), the masters know the members
// ([Cluster]), and each machine reports what it has ([Facts]). [Make] turns these into steps, so an interrupted apply is
// resumed by planning again. The package is pure; the packages below it read the input and run the steps.
package machines
