// Package fulldisk fills real ext4 and xfs volumes under running brokers, and checks that each usual
// remedy brings writes back without a restart (hazard H46). It needs root and loop devices.
package fulldisk
