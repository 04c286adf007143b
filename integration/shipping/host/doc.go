// Package host tests what is shipped on a real kernel: the compose file on Docker, the package under
// systemd, reboots and power cuts. The machine is a Debian guest under QEMU's software emulation,
// without a network device. The binary for arm64 runs under QEMU's user mode.
//
// .ci/host builds the guest and runs these tests.
package host
