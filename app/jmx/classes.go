package jmx

// The JDK's classes that results are made of, with their serialVersionUIDs. A description lists
// only the fields that are written: Java gives the others their zero values.

const stringType = "Ljava/lang/String;"

func plain(name string, uid int64, super *class, fields ...field) *class {
	return &class{name: name, uid: uid, flags: flagSerializable, fields: fields, super: super}
}

// custom is for a class whose fields are followed by more data and an end mark.
func custom(name string, uid int64, fields ...field) *class {
	return &class{name: name, uid: uid, flags: flagSerializable | flagWriteMethod, fields: fields}
}

var (
	numberClass       = plain("java.lang.Number", -8742448824652078965, nil)
	byteClass         = plain("java.lang.Byte", -7183698231559129828, numberClass, field{"value", "B"})
	integerClass      = plain("java.lang.Integer", 1360826667806852920, numberClass, field{"value", "I"})
	longClass         = plain("java.lang.Long", 4290774380558885855, numberClass, field{"value", "J"})
	doubleClass       = plain("java.lang.Double", -9172774392245257468, numberClass, field{"value", "D"})
	stringArrayClass  = plain("[Ljava.lang.String;", -5921575005990323385, nil)
	integerArrayClass = plain("[Ljava.lang.Integer;", -101421563860753893, nil)
	enumClass         = &class{name: "java.lang.Enum", flags: flagSerializable | flagEnum}
	timeUnitClass     = &class{name: "java.util.concurrent.TimeUnit", flags: flagSerializable | flagEnum, super: enumClass}
	hashSetClass      = custom("java.util.HashSet", -5024744406713321676)
	treeMapClass      = custom("java.util.TreeMap", 919286545866124006)
	arrayListClass    = custom("java.util.ArrayList", 8683452581122892189, field{"size", "I"})
)

var (
	objectNameClass     = custom("javax.management.ObjectName", 1081892073854801359)
	objectInstanceClass = plain("javax.management.ObjectInstance", -4099952623687795850, nil,
		field{"className", stringType}, field{"name", "Ljavax/management/ObjectName;"})
	attributeClass = plain("javax.management.Attribute", 2484220110589082382, nil,
		field{"name", stringType}, field{"value", "Ljava/lang/Object;"})
	attributeListClass = plain("javax.management.AttributeList", -4077085769279709076, arrayListClass)

	beanInfoClass = plain("javax.management.MBeanInfo", -6451021435135161911, nil,
		field{"attributes", "[Ljavax/management/MBeanAttributeInfo;"}, field{"className", stringType}, field{"description", stringType})
	featureInfoClass = plain("javax.management.MBeanFeatureInfo", 3952882688968447265, nil,
		field{"description", stringType}, field{"name", stringType})
	attributeInfoClass = plain("javax.management.MBeanAttributeInfo", 8644704819898565848, featureInfoClass,
		field{"isRead", "Z"}, field{"attributeType", stringType})
	attributeInfoArrayClass = plain("[Ljavax.management.MBeanAttributeInfo;", 4321019968077824321, nil)

	notificationResultClass = plain("javax.management.remote.NotificationResult", 1191800228721395279, nil,
		field{"earliestSequenceNumber", "J"}, field{"nextSequenceNumber", "J"},
		field{"targetedNotifications", "[Ljavax/management/remote/TargetedNotification;"})
	notificationArrayClass = plain("[Ljavax.management.remote.TargetedNotification;", 5854582293262324702, nil)

	openTypeClass = plain("javax.management.openmbean.OpenType", -9195195325186646468, nil,
		field{"className", stringType}, field{"description", stringType}, field{"typeName", stringType})
	simpleTypeClass    = plain("javax.management.openmbean.SimpleType", 2215577471957694503, openTypeClass)
	compositeTypeClass = plain("javax.management.openmbean.CompositeType", -5366242454346948798, openTypeClass,
		field{"nameToDescription", "Ljava/util/TreeMap;"}, field{"nameToType", "Ljava/util/TreeMap;"})
	compositeDataClass = plain("javax.management.openmbean.CompositeDataSupport", 8003518976613702244, nil,
		field{"compositeType", "Ljavax/management/openmbean/CompositeType;"}, field{"contents", "Ljava/util/SortedMap;"})
)

var (
	remoteStubClass       = plain("java.rmi.server.RemoteStub", -1585587260594494182, custom("java.rmi.server.RemoteObject", -3215090123894869218))
	serverStubClass       = plain("javax.management.remote.rmi.RMIServerImpl_Stub", 2, remoteStubClass)
	connectionStubClass   = plain("javax.management.remote.rmi.RMIConnectionImpl_Stub", 2, remoteStubClass)
	tlsSocketFactoryClass = plain("javax.rmi.ssl.SslRMIClientSocketFactory", -8310631444933958385, nil)
	leaseClass            = plain("java.rmi.dgc.Lease", -5713411624328831948, nil, field{"value", "J"})
)

// Exceptions have one field, their message.
var (
	throwableClass      = plain("java.lang.Throwable", -3042686055658047285, nil, field{"detailMessage", stringType})
	exceptionClass      = plain("java.lang.Exception", -3387516993124229948, throwableClass)
	runtimeException    = plain("java.lang.RuntimeException", -7034897190745766939, exceptionClass)
	securityException   = plain("java.lang.SecurityException", 6878364983674394167, runtimeException)
	unsupported         = plain("java.lang.UnsupportedOperationException", -1242599979055084673, runtimeException)
	notBound            = plain("java.rmi.NotBoundException", -1857741824849069317, exceptionClass)
	ioException         = plain("java.io.IOException", 7818375828146090155, exceptionClass)
	remoteException     = plain("java.rmi.RemoteException", -5148567311918794206, ioException)
	noSuchObject        = plain("java.rmi.NoSuchObjectException", 6619395951570472985, remoteException)
	jmException         = plain("javax.management.JMException", 350520924977331825, exceptionClass)
	operationsException = plain("javax.management.OperationsException", -4967597595580536216, jmException)
	instanceNotFound    = plain("javax.management.InstanceNotFoundException", -882579438394773049, operationsException)
	attributeNotFound   = plain("javax.management.AttributeNotFoundException", 6511584241791106926, operationsException)
)
