// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package e2e

import (
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"
)

// These parts of TestHistoryService check where the plugin sends a credential, and as whom it reads.

// published returns the certificate in the service's ConfigMap.
func (s selfService) published() string {
	return s.kubectl(`get cm/keelson-history -n kube-system -o jsonpath={.data.ca\.crt}`)
}

func (s selfService) publish(certificate string) {
	patch := fmt.Appendf(nil, `{"data": {"ca.crt": %q}}`, certificate)
	configMaps := s.cluster.Client().CoreV1().ConfigMaps(metav1.NamespaceSystem)
	_, err := configMaps.Patch(s.Context(), "keelson-history", types.MergePatchType, patch, metav1.PatchOptions{})
	check(s.T, err)
}

// serveTLS runs a server until the test ends, and returns its URL and the file with its certificate.
func (s selfService) serveTLS(handler http.Handler) (url, caFile string) {
	server := httptest.NewUnstartedServer(handler)
	server.EnableHTTP2 = true
	server.StartTLS()
	s.Cleanup(server.Close)
	caFile = filepath.Join(s.TempDir(), "ca.crt")
	check(s.T, os.WriteFile(caFile, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), 0o600))
	return server.URL, caFile
}

// forbiddenServer fails the test if it gets a request.
func (s selfService) forbiddenServer() http.Handler {
	return http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { s.Errorf("the plugin has sent a request to %s", r.Host) })
}

func serviceGuardsCredential(s selfService) {
	o := s.newOwner("wary", "keelson-past")
	plain := httptest.NewServer(s.forbiddenServer())
	defer plain.Close()
	o.keelsonctl("get sa -n wary --history-server "+plain.URL, 1, "must be an https URL")

	stranger, caFile := s.serveTLS(s.forbiddenServer())
	o.keelsonctl("get sa -n wary --history-server "+stranger, 1, "--history-ca-file")
	o.keelsonctl("get sa -n wary --insecure-skip-tls-verify --history-server "+stranger, 1, "does not apply to the history service")

	// Both servers have the same certificate.
	redirecting, _ := s.serveTLS(http.RedirectHandler(stranger, http.StatusTemporaryRedirect))
	o.keelsonctl("get sa -n wary --history-server "+redirecting+" --history-ca-file "+caFile, 1, "307 Temporary Redirect")

	wrong, err := os.ReadFile(caFile)
	check(s.T, err)
	defer s.publish(s.published())
	// The service writes its certificate again each minute, which may spoil one attempt.
	eventually(s.T, "a refusal of the Pod", func() error {
		s.publish(string(wrong))
		out, _ := o.run("", o.ctl, "get", "sa", "-n", "wary", "--kubeconfig", o.kubeconfig)
		isSpoiled := s.published() != strings.TrimSpace(string(wrong))
		if log := s.logOf(o.name); !isSpoiled && log != "" {
			s.Fatalf("the service has got the credential:\n%s", log)
		}
		return containsAll(out, "no credential was sent")
	})
}

// serviceRefusesImpersonation has a user who could read the history under their own name.
func serviceRefusesImpersonation(s selfService) {
	o := s.newOwner("sudo", "keelson-past", "cluster-admin")
	s.kubectl("create serviceaccount intern -n sudo")
	const as = " --as system:serviceaccount:sudo:intern"
	const refusal = "does not support impersonation"
	o.keelsonctl("get sa -n sudo"+as, 1, refusal)
	url, caFile := s.serveTLS(s.forbiddenServer())
	o.keelsonctl("get sa -n sudo --history-server "+url+" --history-ca-file "+caFile+as, 1, refusal)
	s.kubectl("config set users.keelson-admin.act-as system:serviceaccount:sudo:intern --kubeconfig " + o.kubeconfig)
	o.keelsonctl("get sa -n sudo", 1, refusal)
	if log := s.logOf(o.name); log != "" {
		s.Errorf("the service has got requests:\n%s", log)
	}
}

// proxyFlags starts a proxy that replaces any credential with that of a kubeconfig, and returns the flags that use it.
func (s selfService) proxyFlags(kubeconfig string) string {
	config := configOf(s.T, kubeconfig)
	config.NextProtos = []string{"http/1.1"} // for the upgrade of pods/portforward
	transport, err := rest.TransportFor(config)
	check(s.T, err)
	target, err := url.Parse(config.Host)
	check(s.T, err)
	address, caFile := s.serveTLS(&httputil.ReverseProxy{Transport: transport, Rewrite: func(r *httputil.ProxyRequest) {
		r.SetURL(target)
		r.Out.Header.Del("Authorization")
	}})
	return " --server " + address + " --certificate-authority " + caFile
}

func serviceBehindProxy(s selfService) {
	o := s.newOwner("ranch", "keelson-past")
	flags := s.proxyFlags(o.kubeconfig) + " --token of-the-proxy"
	s.kubectl("get sa/owner -n ranch --kubeconfig " + o.kubeconfig + flags)
	o.keelsonctl("get sa -n ranch"+flags, 1, "kube-apiserver does not know your credential", "proxy")
}

// serviceOfOtherCluster has a token that two clusters accept, as with a common identity provider.
func serviceOfOtherCluster(s selfService) {
	o := s.newOwner("twin", "keelson-past")
	kubectl(s.T, "create", "namespace", "twin")
	s.kubectl("create configmap settings -n twin")
	s.kubectl("delete cm/settings -n twin")
	undelete := "undelete cm/settings -n twin --apply --history-server " + s.service.URL + " --history-ca-file " + pkiFile("ca.crt")
	o.keelsonctl(undelete+s.proxyFlags(env.cluster.Kubeconfig()), 1, "its namespace twin has a different UID")
	if name := kubectl(s.T, "get", "cm/settings", "-n", "twin", "--ignore-not-found", "-o", "name"); name != "" {
		s.Errorf("the other cluster has got %s", name)
	}
	o.keelsonctl(undelete, 0, "configmaps/settings created")
}
