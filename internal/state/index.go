package state

//go:generate go tool msgp -o index_gen.go -tests=false -io=false -unexported

// An indexRow records the log index of the last change to a table, or to a narrower scope that a domain package names, such as one
// service.
type indexRow struct {
	Name  string
	Index uint64
}

var indexes = NewTable("index", func(r *indexRow) string { return r.Name })

// Touch sets the named index to the transaction's log index. Insert and Delete touch their table's name. Domain packages touch
// narrower names, such as "service/web", so that a query can watch one row however large its result is.
func (tx *Tx) Touch(name string) {
	tx.writing().touched[name] = tx.index
}

// RemoveIndex deletes the named index and wakes its watchers. Call it when the object that it tracks is deleted.
func (tx *Tx) RemoveIndex(name string) {
	delete(tx.writing().touched, name)
	tx.edit.delete(indexes.slot(tx), name)
}

// Changed returns the highest of the named indexes, or 0 if none exists. A read transaction watches them.
func (tx *Tx) Changed(names ...string) uint64 {
	var highest uint64
	for _, n := range names {
		if tx.edit != nil {
			highest = max(highest, tx.edit.touched[n])
		}
		if r := indexes.Get(tx, n); r != nil {
			highest = max(highest, r.Index)
		}
	}
	return highest
}

// restoredIndex names the log index of the last snapshot restore.
const restoredIndex = "restored"

// Restored returns the log index at which a snapshot was last restored, or 0 if none ever was.
func (tx *Tx) Restored() uint64 { return tx.Unwatched().Changed(restoredIndex) }

// Floor returns the lowest index that a result may have. It is Restored, because clients may have seen the replaced state at
// any index below that, or 0 after a continued restore (see continued.go).
func (tx *Tx) Floor() uint64 {
	restored := tx.Restored()
	if restored > 0 && restored == tx.Unwatched().Changed(continuedIndex) {
		return 0
	}
	return restored
}

// flush writes each index that the batch has touched, once.
func (tx *Tx) flush() {
	for name, index := range tx.edit.touched {
		indexes.put(tx, &indexRow{name, index}, indexes.replace)
	}
}
