package temporal

import (
	"math"

	"nodedb.internal/services/sql/value"
	"nodedb.internal/services/sql/value/calendar"
	"nodedb.internal/services/sql/value/internal/decimal"
)

// IntervalAdd returns a + b, part by part.
func IntervalAdd(a, b value.Value) (value.Value, error) {
	m1, d1, u1 := value.IntervalParts(a)
	m2, d2, u2 := value.IntervalParts(b)
	var p calendar.Sum
	p.Add(&p.Months, int64(m1)+int64(m2), false)
	p.Add(&p.Days, int64(d1)+int64(d2), false)
	p.Usec = u1
	p.Add(&p.Usec, u2, true)
	if p.Overflow {
		return value.Value{}, calendar.ErrIntervalRange()
	}
	return value.NewInterval(int32(p.Months), int32(p.Days), p.Usec), nil
}

// IntervalSub returns a - b, part by part.
func IntervalSub(a, b value.Value) (value.Value, error) {
	m1, d1, u1 := value.IntervalParts(a)
	m2, d2, u2 := value.IntervalParts(b)
	var p calendar.Sum
	p.Add(&p.Months, int64(m1)-int64(m2), false)
	p.Add(&p.Days, int64(d1)-int64(d2), false)
	p.Usec = u1 - u2
	if p.Overflow || (u1^u2)&(u1^p.Usec) < 0 {
		return value.Value{}, calendar.ErrIntervalRange()
	}
	return value.NewInterval(int32(p.Months), int32(p.Days), p.Usec), nil
}

// IntervalNeg returns -v.
func IntervalNeg(v value.Value) (value.Value, error) {
	return IntervalSub(value.NewInterval(0, 0, 0), v)
}

// IntervalMul returns v * f. Fractional months cascade into days, at 30 days per month, and
// fractional days cascade into time. Nothing cascades upward.
func IntervalMul(v value.Value, f float64) (value.Value, error) {
	return intervalScale(v, func(x float64) float64 { return x * f })
}

// IntervalDiv returns v / f, spilling like IntervalMul.
func IntervalDiv(v value.Value, f float64) (value.Value, error) {
	if f == 0 {
		return value.Value{}, decimal.ErrDivisionByZero()
	}
	return intervalScale(v, func(x float64) float64 { return x / f })
}

func intervalScale(v value.Value, scale func(float64) float64) (value.Value, error) {
	const secPerDay = 86400
	m, d, u := value.IntervalParts(v)
	months, days := scale(float64(m)), scale(float64(d))
	if !fitsInt32(months) || !fitsInt32(days) {
		return value.Value{}, calendar.ErrIntervalRange()
	}
	rm, rd := int32(months), int64(int32(days))
	restDays := roundMicro((months - float64(rm)) * calendar.DaysPerMonth)
	rest := roundMicro((days - float64(rd) + restDays - float64(int64(restDays))) * secPerDay)
	// After rounding, the remainder can be a whole day or more.
	if math.Abs(rest) >= secPerDay {
		whole := int64(rest / secPerDay)
		rd += whole
		rest -= float64(whole) * secPerDay
	}
	rd += int64(restDays)
	usec := math.RoundToEven(scale(float64(u)) + rest*calendar.UsecPerSec)
	if int64(int32(rd)) != rd || math.IsNaN(usec) || usec < math.MinInt64 || usec >= math.MaxInt64 {
		return value.Value{}, calendar.ErrIntervalRange()
	}
	return value.NewInterval(rm, int32(rd), int64(usec)), nil
}

// roundMicro rounds to six digits after the point.
func roundMicro(x float64) float64 { return math.RoundToEven(x*1e6) / 1e6 }

func fitsInt32(x float64) bool { return x >= math.MinInt32 && x < math.MaxInt32+1 }

// JustifyHours converts each full 24 hours to a day.
func JustifyHours(v value.Value) (value.Value, error) {
	m, d, u := value.IntervalParts(v)
	days := int64(d) + u/calendar.UsecPerDay
	u %= calendar.UsecPerDay
	days, u = sameSign(days, u, calendar.UsecPerDay)
	return checkedInterval(int64(m), days, u)
}

// JustifyDays converts each full 30 days to a month.
func JustifyDays(v value.Value) (value.Value, error) {
	m, d, u := value.IntervalParts(v)
	months, days := sameSign(int64(m)+int64(d/calendar.DaysPerMonth), int64(d%calendar.DaysPerMonth), calendar.DaysPerMonth)
	return checkedInterval(months, days, u)
}

// JustifyInterval combines JustifyHours and JustifyDays, and gives all parts the same sign.
func JustifyInterval(v value.Value) (value.Value, error) {
	m, d, u := value.IntervalParts(v)
	months, days := int64(m), int64(d)
	days += u / calendar.UsecPerDay
	u %= calendar.UsecPerDay
	months += days / calendar.DaysPerMonth
	days %= calendar.DaysPerMonth
	switch {
	case months > 0 && (days < 0 || days == 0 && u < 0):
		days += calendar.DaysPerMonth
		months--
	case months < 0 && (days > 0 || days == 0 && u > 0):
		days -= calendar.DaysPerMonth
		months++
	}
	days, u = sameSign(days, u, calendar.UsecPerDay)
	return checkedInterval(months, days, u)
}

// sameSign moves one unit from big to small if their signs differ.
func sameSign(big, small, unit int64) (int64, int64) {
	switch {
	case big > 0 && small < 0:
		return big - 1, small + unit
	case big < 0 && small > 0:
		return big + 1, small - unit
	}
	return big, small
}

func checkedInterval(months, days, usec int64) (value.Value, error) {
	if int64(int32(months)) != months || int64(int32(days)) != days {
		return value.Value{}, calendar.ErrIntervalRange()
	}
	return value.NewInterval(int32(months), int32(days), usec), nil
}

// MakeInterval is make_interval.
func MakeInterval(years, months, weeks, days, hours, mins int32, secs float64) (value.Value, error) {
	usec := math.RoundToEven(secs * calendar.UsecPerSec)
	if math.IsNaN(usec) || math.Abs(usec) >= math.MaxInt64 {
		return value.Value{}, calendar.ErrIntervalRange()
	}
	var p calendar.Sum
	p.Usec = int64(hours)*calendar.UsecPerHour + int64(mins)*calendar.UsecPerMin
	p.Add(&p.Usec, int64(usec), true)
	if p.Overflow {
		return value.Value{}, calendar.ErrIntervalRange()
	}
	return checkedInterval(int64(years)*calendar.MonthsPerYear+int64(months), int64(weeks)*7+int64(days), p.Usec)
}
