package oauth

import "time"

// refreshPolicy says when a token is renewed [sasl.login.refresh.*, KIP-255].
type refreshPolicy struct {
	factor, jitter    float64 // fractions of the token's lifetime
	minPeriod, buffer time.Duration
}

func (c Config) readRefreshPolicy() (r refreshPolicy, err error) {
	const prefix = "sasl.login.refresh."
	if r.factor, err = c.fraction(prefix+"window.factor", 0.8); err != nil {
		return r, err
	}
	if r.jitter, err = c.fraction(prefix+"window.jitter", 0.05); err != nil {
		return r, err
	}
	if r.minPeriod, err = c.duration(prefix+"min.period.seconds", time.Second, time.Minute); err != nil {
		return r, err
	}
	r.buffer, err = c.duration(prefix+"buffer.seconds", time.Second, 5*time.Minute)
	return r, err
}

// refreshTime returns when to refresh a token: after the fraction r.factor of its lifetime, but at
// least r.buffer before it expires and at least r.minPeriod from now. If too little time is left to
// meet both limits, it applies the fraction to the remaining time. random, in [0, 1), scales the
// jitter.
func (r refreshPolicy) refreshTime(b Bearer, now time.Time, random float64) time.Time {
	if now.After(b.Expires) {
		return now.Add(renewalPause)
	}
	part := r.factor + r.jitter*random
	if now.Add(r.minPeriod + r.buffer).After(b.Expires) {
		return now.Add(max(time.Second, time.Duration(part*float64(b.Expires.Sub(now)))))
	}
	begin := b.Issued
	if begin.IsZero() {
		begin = now
	}
	at := begin.Add(time.Duration(part * float64(b.Expires.Sub(begin))))
	if latest := b.Expires.Add(-r.buffer); at.After(latest) {
		return latest
	}
	if soonest := now.Add(r.minPeriod); at.Before(soonest) {
		return soonest
	}
	return at
}
