package api

// Backups reaches the stores of backups.
type Backups interface{}

func (s *Server) backupRoutes() {}
