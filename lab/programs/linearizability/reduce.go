package main

import (
	"math"
	"sort"
)

// reduce removes the operations that cannot change the verdict from one register's history, and bounds
// open-ended writes. The cost of the search grows steeply with the number of concurrent operations, and an
// operation that never returns is concurrent with all later ones.
//
// The reductions rely on written values being unique. In any linearization, a write and the reads of its
// value then form a block that contains no other write.
//
// An open-ended write whose value was read took effect before the first of those reads returned, so that time
// becomes its return time. (If its call is even later, the call time is used, and the read remains a
// violation.) An open-ended write that was never read is removed, because it can be ordered last.
//
// A completed write that was never read must take effect within its interval, but outside of every other
// value's block. A block covers at least its zone, which extends from the earliest return to the latest call
// of its operations (Gibbons and Korach 1997, "Testing shared memories"). An unread write strictly inside a
// zone cannot be ordered, so it is kept and causes a violation. Any other unread write is removed, for two
// reasons:
//
//   - A linearization remains valid without the write, because no read observed it.
//   - The write can be inserted into any linearization of the rest. A block with a zone can shrink to that
//     zone, because each of its operations overlaps it. Every other block can shrink to an instant that all its
//     operations share. Zones then do not overlap, and the write's interval contains an instant outside of all
//     zones.
//
// Only two reads of each value are kept: the first to return and the last to be called. They determine the
// zone, so all other reads fit into the same block.
func reduce(operations []operation) []operation {
	bounded := boundOpenWrites(operations)
	zones := zonesOf(bounded)
	kept := make([]operation, 0, len(bounded))
	for i, op := range bounded {
		ends, isRead := zones.ends[op.value]
		switch {
		case op.kind == write && !isRead && !zones.contain(op):
		case op.kind == read && i != ends.firstReturned && i != ends.lastCalled:
		default:
			kept = append(kept, op)
		}
	}
	return kept
}

// boundOpenWrites sets each open-ended write's return time to that of the first read of its value.
func boundOpenWrites(operations []operation) []operation {
	firstSeen := map[int]int64{}
	for _, op := range operations {
		if op.kind != read {
			continue
		}
		if first, seen := firstSeen[op.value]; !seen || op.returned < first {
			firstSeen[op.value] = op.returned
		}
	}
	bounded := append([]operation(nil), operations...)
	for i, op := range bounded {
		if first, seen := firstSeen[op.value]; seen && op.returned == openEnded {
			bounded[i].returned = max(first, op.call)
		}
	}
	return bounded
}

// ends holds the indexes of the two reads that delimit a value's zone.
type ends struct {
	firstReturned, lastCalled int
}

type zone struct {
	firstReturn, lastCall int64
}

// zones holds the zones of all values that were read, sorted by firstReturn. lastCall is a running maximum.
type zones struct {
	ends  map[int]ends
	order []zone
}

func zonesOf(operations []operation) zones {
	byValue := map[int]ends{}
	for i, op := range operations {
		if op.kind != read {
			continue
		}
		e, ok := byValue[op.value]
		if !ok || op.returned < operations[e.firstReturned].returned {
			e.firstReturned = i
		}
		if !ok || op.call > operations[e.lastCalled].call {
			e.lastCalled = i
		}
		byValue[op.value] = e
	}
	zoneOf := map[int]zone{}
	for value, e := range byValue {
		zoneOf[value] = zone{operations[e.firstReturned].returned, operations[e.lastCalled].call}
	}
	// The initial value precedes all operations.
	if z, ok := zoneOf[initial]; ok {
		zoneOf[initial] = zone{math.MinInt64, z.lastCall}
	}
	for _, op := range operations {
		if z, ok := zoneOf[op.value]; ok && op.kind == write {
			zoneOf[op.value] = zone{min(z.firstReturn, op.returned), max(z.lastCall, op.call)}
		}
	}
	order := make([]zone, 0, len(zoneOf))
	for _, z := range zoneOf {
		order = append(order, z)
	}
	sort.Slice(order, func(i, j int) bool { return order[i].firstReturn < order[j].firstReturn })
	for i := 1; i < len(order); i++ {
		order[i].lastCall = max(order[i].lastCall, order[i-1].lastCall)
	}
	return zones{byValue, order}
}

// contain reports whether op is strictly inside a zone. With equal times, op can be ordered outside of it.
func (z zones) contain(op operation) bool {
	started := sort.Search(len(z.order), func(i int) bool { return z.order[i].firstReturn >= op.call })
	return started > 0 && op.returned < z.order[started-1].lastCall
}

// splitHistory splits one register's reduced history into segments that can be checked independently, each
// from the initial value. This matters because the search needs memory quadratic in the history's length.
//
// A split is made where no operation is in progress and no earlier value is read later. All earlier
// operations then precede all later ones in every linearization, and their result is never observed. The
// history is therefore linearizable if and only if both segments are.
func splitHistory(operations []operation) [][]operation {
	sorted := append([]operation(nil), operations...)
	sort.SliceStable(sorted, func(i, j int) bool { return sorted[i].call < sorted[j].call })
	lastRead := map[int]int{}
	for i, op := range sorted {
		if op.kind == read {
			lastRead[op.value] = i
		}
	}
	var parts [][]operation
	begin := 0
	latestReturn := int64(math.MinInt64)
	lastUse := lastRead[initial]
	for i, op := range sorted {
		// Operations with equal timestamps count as concurrent.
		if i > begin && latestReturn < op.call && lastUse < i {
			parts = append(parts, sorted[begin:i])
			begin = i
		}
		latestReturn = max(latestReturn, op.returned)
		if op.kind == write {
			lastUse = max(lastUse, lastRead[op.value])
		}
	}
	if begin < len(sorted) {
		parts = append(parts, sorted[begin:])
	}
	return parts
}
