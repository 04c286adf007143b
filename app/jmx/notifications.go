package jmx

import (
	"slices"
	"time"

	"barnabas/broker/metrics/mbean"
)

// JConsole shows no MBeans unless it can listen to the MBeanServerDelegate. Such listeners are
// accepted, and get no notification: a client sees new MBeans when it queries again.

// maxNotificationWait ends a wait before responseTime. Java's connector then calls again.
const maxNotificationWait = 30 * time.Second

func withNotifications(methods map[int64]method) map[int64]method {
	const integers = "[Ljava/lang/Integer;"
	for signature, m := range map[string]method{
		"addNotificationListeners([" + nameType + "[" + wrappedType + "[" + subjectType + ")" + integers: {"LLL", (*call).addListeners},
		signature("removeNotificationListeners", nameType+integers, "V"):                                 {"LLL", func(c *call) { c.result() }},
		"fetchNotifications(JIJ)Ljavax/management/remote/NotificationResult;":                            {"JIJ", (*call).fetchNotifications},
	} {
		methods[signatureHash(signature)] = m
	}
	return methods
}

func (c *call) addListeners() {
	names, _ := c.args[0].([]any)
	if slices.ContainsFunc(names, func(name any) bool { return mbean.Canonical(objectNameOf(name)) != mbean.Delegate }) {
		c.throw(unsupported, "This broker sends no JMX notifications")
		return
	}
	e := c.result()
	e.array(integerArrayClass, len(names))
	for range names {
		e.value(c.listenerIDs.Add(1))
	}
}

// fetchNotifications waits as long as the client allows, since it calls again at once.
func (c *call) fetchNotifications() {
	timeout := min(max(c.numbers[2], 0), maxNotificationWait.Milliseconds())
	select {
	case <-time.After(time.Duration(timeout) * time.Millisecond):
	case <-c.closing:
	}
	e := c.result()
	e.object(notificationResultClass)
	e.int64(0) // the earliest sequence number
	e.int64(0) // the next one
	e.array(notificationArrayClass, 0)
}
