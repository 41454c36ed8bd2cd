// Package browser tests the web page, the HTML file of a plan and the manual's web site in Chromium. It also makes the
// picture in the README.
//
//tier:long
package browser
