package acl

import "github.com/twmb/franz-go/pkg/kmsg"

// Need lists the operations that a role, such as producer, needs on a resource type.
type Need struct {
	Resource   kmsg.ACLResourceType // ANY stands for the resources that the user has named
	Operations []kmsg.ACLOperation
}

// ProducerNeeds returns the ACLs that a producer needs, transactional or not, in the order in which
// kafka-acls lists them.
func ProducerNeeds() []Need {
	return []Need{
		{kmsg.ACLResourceTypeTopic, []kmsg.ACLOperation{kmsg.ACLOperationCreate, kmsg.ACLOperationWrite, kmsg.ACLOperationDescribe}},
		{kmsg.ACLResourceTypeTransactionalId, []kmsg.ACLOperation{kmsg.ACLOperationWrite, kmsg.ACLOperationDescribe}},
	}
}

// IdempotentNeed returns the additional ACL that an idempotent producer without a transactional id
// needed before KIP-679.
func IdempotentNeed() Need {
	return Need{kmsg.ACLResourceTypeCluster, []kmsg.ACLOperation{kmsg.ACLOperationIdempotentWrite}}
}

// ConsumerNeeds returns the ACLs that a consumer in a group needs.
func ConsumerNeeds() []Need {
	return []Need{
		{kmsg.ACLResourceTypeTopic, []kmsg.ACLOperation{kmsg.ACLOperationDescribe, kmsg.ACLOperationRead}},
		{kmsg.ACLResourceTypeGroup, []kmsg.ACLOperation{kmsg.ACLOperationRead}},
	}
}
