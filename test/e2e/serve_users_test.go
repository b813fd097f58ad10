// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package e2e

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"io"
	"math/big"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"
	"k8s.io/client-go/util/keyutil"
)

// pkiFile returns the path of a key or certificate of the shared cluster.
func pkiFile(name string) string { return filepath.Join(env.options.Dir, "pki", name) }

// apiUser is a user of the shared cluster.
type apiUser struct {
	name       string // as RBAC knows it
	kubeconfig string
	client     *http.Client
}

func newAPIUser(t *testing.T, name, server string, credentials *clientcmdapi.AuthInfo) *apiUser {
	t.Helper()
	u := &apiUser{name: name, kubeconfig: filepath.Join(t.TempDir(), "kubeconfig")}
	check(t, clientcmd.WriteToFile(clientcmdapi.Config{
		Clusters:       map[string]*clientcmdapi.Cluster{"c": {Server: server, CertificateAuthority: pkiFile("ca.crt")}},
		AuthInfos:      map[string]*clientcmdapi.AuthInfo{"c": credentials},
		Contexts:       map[string]*clientcmdapi.Context{"c": {Cluster: "c", AuthInfo: "c"}},
		CurrentContext: "c",
	}, u.kubeconfig))
	var err error
	u.client, err = rest.HTTPClientFor(configOf(t, u.kubeconfig))
	check(t, err)
	return u
}

// withAccount returns a new ServiceAccount of the namespace default.
func withAccount(t *testing.T, name string) *apiUser {
	kubectl(t, "create", "serviceaccount", name)
	return newAPIUser(t, "system:serviceaccount:default:"+name, env.cluster.Server(), &clientcmdapi.AuthInfo{Token: kubectl(t, "create", "token", name)})
}

// withCertificate returns a user whose certificate is signed by the pair of files with a name, such as "ca".
func withCertificate(t *testing.T, subject pkix.Name, signer string, expires time.Time) *apiUser {
	ca, err := tls.LoadX509KeyPair(pkiFile(signer+".crt"), pkiFile(signer+".key"))
	check(t, err)
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	check(t, err)
	der, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: subject, NotBefore: time.Now().Add(-time.Hour), NotAfter: expires,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}, ca.Leaf, key.Public(), ca.PrivateKey)
	check(t, err)
	credentials := &clientcmdapi.AuthInfo{ClientCertificateData: pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})}
	credentials.ClientKeyData, err = keyutil.MarshalPrivateKeyToPEM(key)
	check(t, err)
	return newAPIUser(t, subject.CommonName, env.cluster.Server(), credentials)
}

// withToken returns a ServiceAccount of the namespace default. kube-apiserver issues no token for less than ten
// minutes, so this one is signed here.
func withToken(t *testing.T, name string, expires time.Time) *apiUser {
	file, err := os.ReadFile(pkiFile("service-accounts.key"))
	check(t, err)
	key, err := keyutil.ParsePrivateKeyPEM(file)
	check(t, err)
	const issuer = "https://kubernetes.default.svc"
	subject := "system:serviceaccount:default:" + name
	encode := base64.RawURLEncoding.EncodeToString
	claims := fmt.Appendf(nil, `{"iss":%q,"aud":[%[1]q],"sub":%q,"exp":%d,"kubernetes.io":{"namespace":"default","serviceaccount":{"name":%q,"uid":%q}}}`,
		issuer, subject, expires.Unix(), name, kubectl(t, "get", "serviceaccount", name, "-o", "jsonpath={.metadata.uid}"))
	signed := encode([]byte(`{"alg":"ES256"}`)) + "." + encode(claims)
	sum := sha256.Sum256([]byte(signed))
	r, s, err := ecdsa.Sign(rand.Reader, key.(*ecdsa.PrivateKey), sum[:])
	check(t, err)
	signature := append(r.FillBytes(make([]byte, 32)), s.FillBytes(make([]byte, 32))...)
	return newAPIUser(t, subject, env.cluster.Server(), &clientcmdapi.AuthInfo{Token: signed + "." + encode(signature)})
}

// get returns the code and the text of an answer, with its headers. Of a watch it takes only those.
func (u *apiUser) get(t *testing.T, url string, headers ...string) (code int, text string) {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
	check(t, err)
	for pair := range slices.Chunk(headers, 2) {
		request.Header.Add(pair[0], pair[1])
	}
	response, err := u.client.Do(request)
	check(t, err)
	defer func() { check(t, response.Body.Close()) }()
	var body []byte
	if !request.URL.Query().Has("watch") || response.StatusCode != http.StatusOK {
		body, err = io.ReadAll(response.Body)
		check(t, err)
	}
	return response.StatusCode, fmt.Sprintf("%s\n%v", body, response.Header)
}
