package record

// TakeRoom is the former name of TakeBuffer.
//
// Deprecated: Use TakeBuffer.
func (d *Downgrade) TakeRoom(from *Downgrade) { d.TakeBuffer(from) }

// TakeBuffer does nothing.
//
// Deprecated: All conversions share their buffers.
func (d *Downgrade) TakeBuffer(from *Downgrade) {}
