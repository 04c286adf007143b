package zkstate

// AdoptSession makes a session count as an earlier one of this client, which the ensemble has not
// removed yet.
func (c *Client) AdoptSession(id int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.pastSessions = append(c.mu.pastSessions, id)
}
