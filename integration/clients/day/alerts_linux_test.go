package day

import (
	"slices"

	"barnabas/integration/internal/alerting"
)

// awaitNoAlerts waits until the brokers' metrics would fire no alert of a finding, if they stayed as they
// are. Counters are compared with those after the previous chore. How long a chore takes depends on
// the machine, so the time within it is not judged.
func (d *day) awaitNoAlerts() {
	var addresses []string
	for _, b := range d.brokers {
		addresses = append(addresses, d.address(b.name, "metrics"))
	}
	// The forecast for a small disk depends on how fast this machine gets through the chores.
	watched := slices.DeleteFunc(alerting.OfFindings(), func(name string) bool { return name == "BarnabasDiskFilling" })
	var samples alerting.Samples
	d.await("the alerts to end", func() (err error) {
		samples, err = alerting.Scrape(addresses...)
		if err != nil {
			return err
		}
		return alerting.Check(d.t, d.scraped, samples, watched)
	})
	d.scraped = samples
}
