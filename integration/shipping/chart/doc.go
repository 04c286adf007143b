// Package chart lints and renders the Helm chart, and checks the objects that it renders and the
// values that it refuses. It needs helm, but no Kubernetes.
package chart
