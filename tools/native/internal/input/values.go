package input

import (
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"barnabas/tools/cluster"
	"barnabas/tools/input/units"
	"barnabas/tools/native/internal/command"
)

// DefaultEntity stands for the default of all brokers, users or clients.
const DefaultEntity = "default"

// BrokerID reads a broker id.
func BrokerID(text string) (int32, error) {
	id, err := strconv.ParseInt(text, 10, 32)
	if err != nil || id < 0 {
		return 0, command.UsageErrorf("%q is not a broker id", text)
	}
	return int32(id), nil
}

// Instant reads an option that has a time; see [CheckZone].
func Instant(c *command.Call, option string, now time.Time) (time.Time, error) {
	if err := CheckZone(c, option, c.String(option), now); err != nil {
		return time.Time{}, err
	}
	return units.Time(c.String(option), now)
}

// CheckZone refuses a time that may be meant as local time, if the command would change something by
// it. A dry run and a command that only reads get a warning.
func CheckZone(c *command.Call, option, text string, now time.Time) error {
	switch warning := units.ZoneWarning(text, now); {
	case warning == "":
	case c.Alters():
		return errors.New(warning)
	default:
		c.Note("Warning: --%s is read as UTC: %s.", option, warning)
	}
	return nil
}

// ParseConfigs reads name=value arguments, and converts the units of configs.
func ParseConfigs(given []string) ([]cluster.Setting, error) {
	var list []cluster.Setting
	for _, text := range given {
		name, value, ok := strings.Cut(text, "=")
		name = strings.TrimSpace(name)
		if !ok || name == "" {
			return nil, command.UsageErrorf("%s is not of the form NAME=VALUE", text)
		}
		value, err := units.ConfigValue(name, strings.TrimSpace(value))
		if err != nil {
			return nil, err // exits with 1, like a value that the brokers refuse
		}
		if slices.ContainsFunc(list, func(s cluster.Setting) bool { return s.Name == name && s.Value != value }) {
			return nil, command.UsageErrorf("%s is given twice, with different values", name)
		}
		list = append(list, cluster.Setting{Name: name, Value: value})
	}
	return list, nil
}

// Positive reads an option that must be from 1 to most.
func Positive(c *command.Call, option string, most int) (int32, error) {
	n := c.Int(option)
	if n < 1 || n > most {
		return 0, command.UsageErrorf("--%s %d is not between 1 and %d", option, n, most)
	}
	return int32(n), nil
}
