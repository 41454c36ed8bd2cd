// Package review finds what the author of a valid plan has to know about it. Each finding is a row of one table, with a
// pure function of the state and the plan. To add a finding, write that function in a file of its own, and add the row.
package review
