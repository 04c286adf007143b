package jmx

import "barnabas/broker/metrics/mbean"

// Types in the signatures of RMIConnection.
const (
	nameType     = "Ljavax/management/ObjectName;"
	wrappedType  = "Ljava/rmi/MarshalledObject;"
	subjectType  = "Ljavax/security/auth/Subject;"
	instanceType = "Ljavax/management/ObjectInstance;"
	listType     = "Ljavax/management/AttributeList;"
)

// signature is that of a method of RMIConnection whose last parameter is the delegation subject.
func signature(name, parameters, result string) string {
	return name + "(" + parameters + subjectType + ")" + result
}

var connectionMethods = withNotifications(bySignature(map[string]func(*call){
	"getConnectionId()" + stringType: func(c *call) { c.result().string(c.session) },
	"close()V":                       (*call).close,

	signature("queryNames", nameType+wrappedType, "Ljava/util/Set;"):  query((*encoder).objectName),
	signature("queryMBeans", nameType+wrappedType, "Ljava/util/Set;"): query((*encoder).objectInstance),

	signature("getAttribute", nameType+stringType, "Ljava/lang/Object;"): ofBean((*call).getAttribute),
	signature("getAttributes", nameType+"["+stringType, listType):        ofBean((*call).getAttributes),
	signature("getMBeanInfo", nameType, "Ljavax/management/MBeanInfo;"):  ofBean(func(c *call, b *mbean.Bean) { c.result().beanInfo(b) }),
	signature("getObjectInstance", nameType, instanceType):               ofBean(func(c *call, b *mbean.Bean) { c.result().objectInstance(b) }),
	signature("isInstanceOf", nameType+stringType, "Z"):                  ofBean((*call).isInstanceOf),

	signature("isRegistered", nameType, "Z"):              func(c *call) { c.result().boolean(c.beans().Find(c.name()) != nil) },
	signature("getMBeanCount", "", "Ljava/lang/Integer;"): func(c *call) { c.result().value(int32(c.beans().Len())) },
	signature("getDomains", "", "["+stringType):           func(c *call) { c.result().strings(c.beans().Domains()) },
	signature("getDefaultDomain", "", stringType):         func(c *call) { c.result().string("DefaultDomain") },

	// The common methods that change something are read to their end, so the connection stays
	// usable.
	signature("setAttribute", nameType+wrappedType, "V"):                                      readOnly,
	signature("setAttributes", nameType+wrappedType, listType):                                readOnly,
	signature("invoke", nameType+stringType+wrappedType+"["+stringType, "Ljava/lang/Object;"): readOnly,
	signature("createMBean", stringType+nameType, instanceType):                               readOnly,
	signature("unregisterMBean", nameType, "V"):                                               readOnly,
}))

func readOnly(c *call) { c.throw(securityException, "Access denied! JMX is read-only on this broker") }

func (c *call) close() {
	c.sessions.close(c.target)
	c.result()
}

// name returns the first argument, an ObjectName, or "" for null.
func (c *call) name() string { return objectNameOf(c.args[0]) }

func objectNameOf(value any) string {
	if o, isObject := value.(*object); isObject && o.class == objectNameClass.name && len(o.written) > 0 {
		name, _ := o.written[0].(string)
		return name
	}
	return ""
}

func query(element func(*encoder, *mbean.Bean)) func(*call) {
	return func(c *call) {
		if wrapped, isObject := c.args[1].(*object); isObject && wrapped.fields["objBytes"] != nil {
			c.throw(unsupported, "Query expressions are not supported; select MBeans by an object name pattern")
			return
		}
		pattern, err := mbean.ParsePattern(c.name())
		if err != nil {
			c.throw(unsupported, "%v", err)
			return
		}
		c.result().set(c.beans().Query(pattern), element)
	}
}

// ofBean makes a method of the bean that the first argument names.
func ofBean(run func(*call, *mbean.Bean)) func(*call) {
	return func(c *call) {
		if b := c.beans().Find(c.name()); b != nil {
			run(c, b)
		} else {
			c.throw(instanceNotFound, "%s", c.name())
		}
	}
}

func (c *call) getAttribute(b *mbean.Bean) {
	attribute, _ := c.args[1].(string)
	if value := b.Value(attribute); value != nil {
		c.result().value(value)
	} else {
		c.throw(attributeNotFound, "No such attribute: %s", attribute)
	}
}

// getAttributes leaves out the attributes that the bean does not have, as Java does.
func (c *call) getAttributes(b *mbean.Bean) {
	var found []mbean.Attribute
	for _, attribute := range stringsOf(c.args[1]) {
		if value := b.Value(attribute); value != nil {
			found = append(found, mbean.Attribute{Name: attribute, Value: value})
		}
	}
	c.result().attributeList(found)
}

func (c *call) isInstanceOf(b *mbean.Bean) {
	className, _ := c.args[1].(string)
	c.result().boolean(className == b.Class)
}
