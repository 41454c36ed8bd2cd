package masterd

// IssueAdmin gives a master that has joined a cluster the administrator's client configuration, which Found and
// Recover write to the directory admin.
func (c *Config) IssueAdmin() error {
	ca, err := c.files().CA()
	if err != nil {
		return err
	}
	return c.issueFirst(ca)
}
