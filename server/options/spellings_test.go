// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0

package options

import (
	"errors"
	"fmt"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"go.uber.org/zap/zapcore"
)

// settingsOf returns the effective values of a command line, and its lines for the log as text.
func settingsOf(args ...string) (values map[string]any, log string, err error) {
	c, err := parse(args, nil)
	if err != nil {
		return nil, "", err
	}
	for _, n := range c.Notes {
		line := zapcore.NewMapObjectEncoder()
		for _, f := range n.Fields {
			f.AddTo(line)
		}
		values = line.Fields // the settings come last
		log += fmt.Sprintln(n.Text, line.Fields)
	}
	delete(values, "config-file")
	return values, log, nil
}

// TestEveryVariableAsFilesHaveIt sets each variable as files of variables deliver it.
func TestEveryVariableAsFilesHaveIt(t *testing.T) {
	for i, o := range newCommandLine().options {
		if _, ignored := o.value.(anything); ignored || o.name == noFlag || o.name == "version" || o.secret {
			continue
		}
		text := other(o)
		for _, form := range []string{"%s=%s\r", `%s="%s"`, "%s='%s' \r", "\ufeff%s=%s", "%s = %s"} {
			l := newCommandLine()
			l.parseEnv([]string{fmt.Sprintf(form, variable(o.name), text)})
			if got := l.options[i].value.String(); got != text || l.faults != nil {
				t.Errorf("%s as %q: %q, %v", o.name, form, got, errors.Join(l.faults...))
			}
		}
	}
}

func TestVariableWithMoreThanItsValue(t *testing.T) {
	for _, value := range []string{"a  # checked", `"a" #checked`, "a\rETCD_DISCOVERY_PASSWORD=" + password} {
		t.Setenv("ETCD_INITIAL_CLUSTER_TOKEN", value)
		if _, _, err := settingsOf(); err == nil || !strings.Contains(err.Error(), "on its own line") {
			t.Errorf("%q: %v", value, err)
		}
		checkNoSecret(t)
	}
}

func TestOrdinarySpellingsOfFlags(t *testing.T) {
	const suite = "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256"
	for clean, spellings := range map[string][]string{
		"--peer-cert-allowed-cn=a,b c":                  {"a, b c", "a,b c,", "a,,b c", `"a","b c"`},
		"--peer-cert-allowed-hostname=a,*.b,::1":        {" a , *.b , ::1 ,"},
		"--host-whitelist=a,b":                          {"a, b,", "a,,b"},
		"--cors=http://a:80,http://b:80":                {"http://a:80, http://b:80,"},
		"--cipher-suites=" + suite:                      {" " + suite + ", "},
		"--listen-metrics-urls=http://[::1]:1,unix://m": {"http://[::1]:1,\n unix://m,\n"},
		"--log-outputs=stderr,/Log":                     {"STDERR, /Log"},
		"--feature-gates=LeaseCheckpoint=true":          {" LeaseCheckpoint = true,"},
		"--auth-token=jwt,sign-method=HS256,ttl=1m":     {"JWT, sign-method = HS256, TTL=1m,"},
		"--auth-token=simple":                           {"Simple", "simple,"},
		"--history-retention=1h,1GiB,secrets=0":         {`"1h,1GiB,secrets=0"`},
	} {
		want, _, err := settingsOf("--peer-trusted-ca-file=ca", clean)
		if err != nil {
			t.Fatal(err)
		}
		flag, _, _ := strings.Cut(clean, "=")
		for _, text := range spellings {
			if got, _, err := settingsOf("--peer-trusted-ca-file=ca", flag+"="+text); !reflect.DeepEqual(got, want) {
				t.Errorf("%s=%q: %q, %v", flag, text, got[flag[2:]], err)
			}
		}
	}
}

func TestHostsAndOriginsInCapitals(t *testing.T) {
	c, err := parse([]string{"--host-whitelist=Etcd.Example,[::1]", "--cors=http://App.Example:80"}, nil)
	if err != nil {
		t.Fatal(err)
	}
	if !slices.Equal(c.HostWhitelist, []string{"Etcd.Example", "[::1]", "etcd.example", "::1"}) || !slices.Contains(c.CORS, "http://app.example:80") {
		t.Errorf("hosts %q, origins %q", c.HostWhitelist, c.CORS)
	}
}

func TestFlagsThatWouldMeanSomethingElse(t *testing.T) {
	key := writeFile(t, "\ufeff-----BEGIN PUBLIC KEY-----\nAAAA\n-----END PUBLIC KEY-----\n")
	for args, want := range map[string]string{
		"--peer-cert-allowed-cn=":                 "--peer-cert-allowed-cn contains only empty names",
		"--host-whitelist=,":                      "--host-whitelist contains only empty names",
		"--host-whitelist=a:2379":                 "is not a host",
		"--host-whitelist=*.example.com":          "is not a host",
		"--client-cert-allowed-hostname=a;b":      "is not a host",
		"--peer-cert-allowed-hostname=https://a":  "is not a host",
		"--listen-metrics-urls=http://127.0.0.1:": "needs a port",
		"--advertise-client-urls=http://a:237900": "needs a port",
		"--heartbeat-interval=0100":               "octal",
		"--data-dir --name=a":                     "the value is missing",
		"--data-dir=~/data":                       "not the path of a local directory",
		"--wal-dir=s3://bucket":                   "not the path of a local directory",
		"--name=$(POD_NAME)":                      "not the path of a local directory",
		"--log-outputs=journald":                  "Use stderr, systemd/journal, or a file",
		"--bcrypt-cost=32":                        "not between 4 and 31",
		"--auth-token-ttl=9999999999":             "too long",
		"--auth-token=simple,ttl=1m":              "--auth-token-ttl",
		"--auth-token=jwt,tll=1m":                 `"tll" is not a known option`,
		"--auth-token=jwt,ttl=0":                  "must be a duration above 0",
		"--auth-token=jwt,ttl=1m,TTL=2m":          "set twice",
		"--auth-token=jwt,pub-key=" + key:         "byte order mark",
		"--watch-progress-notify-interval=-1s":    "negative",

		"--auto-compaction-mode=revision --auto-compaction-retention=1h":                  "is a duration",
		"--corrupt-check-time=1h --experimental-corrupt-check-time=2h":                    "under its other name corrupt-check-time",
		`--enable-log-rotation --log-outputs=a --log-rotation-config-json={"max_size":1}`: `unknown field "max_size"`,
		"--enable-distributed-tracing --distributed-tracing-address=http://a:1":           "without a scheme",
	} {
		if _, _, err := settingsOf(strings.Fields(args)...); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", args, err, want)
		}
	}
}

// TestDataInAMisspelledDirectory checks that a member does not start empty beside the folder that has its data.
func TestDataInAMisspelledDirectory(t *testing.T) {
	for _, test := range []struct{ name, value, folder string }{
		{"ETCD_DATA_DIR", "data\r", "data\r"}, {"ETCD_DATA_DIR", `"data"`, `"data"`}, {"ETCD_WAL_DIR", `""`, `""`}, {"ETCD_NAME", "a\r", "a\r.keelson"},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			t.Setenv(test.name, test.value)
			if _, _, err := settingsOf(); err != nil {
				t.Errorf("without the folder: %v", err)
			}
			if err := os.Mkdir(test.folder, 0o700); err != nil {
				t.Fatal(err)
			}
			if _, _, err := settingsOf(); err == nil || !strings.Contains(err.Error(), "Rename the directory") {
				t.Errorf("with the folder: %v", err)
			}
		})
	}
}

func TestOrdinarySpellingsOfTheFile(t *testing.T) {
	const head = "heartbeat-interval: 50\n"
	const tail = "peer-transport-security:\n  trusted-ca-file: ca\n  allowed-cn: [a, b]\n"
	want, _, err := settingsOf("--config-file", writeFile(t, head+tail))
	if err != nil {
		t.Fatal(err)
	}
	for _, text := range []string{
		"Heartbeat-Interval: 50\nPEER-Transport-Security:\n  Trusted-CA-File: ca\n  Allowed-CN: [a, b]\n",
		"\ufeff" + head + "\ufeff" + tail, strings.ReplaceAll(head+tail, "\n", "\r\n"),
		"\xff\xfe" + strings.Join(strings.Split(head+tail, ""), "\x00") + "\x00",
		"---\n" + head + tail + "---\n", "# a comment\n---\n---\n" + head + tail + "...\n",
		head + "peer-transport-security:\n  trusted-ca-file: |\n    ca\n  allowed-cn: [' a', '', b]\n",
		head + tail + "  ca-file: ca\n  peer-trusted-ca-file: ''\n",
		head + "peer-transport-security: {ca-file: ca, trusted-ca-file: '', allowed-cn: [a, b]}",
	} {
		if got, _, err := settingsOf("--config-file", writeFile(t, text)); !reflect.DeepEqual(got, want) {
			t.Errorf("%q: %v, %v", text, got, err)
		}
	}
	for text, want := range map[string]string{
		head + "---\n" + tail:                            "several YAML documents",
		head + "Heartbeat-Interval: 60":                  "heartbeat-interval is set twice",
		tail + "peer-transport-security.allowed-cn: [c]": "allowed-cn is set twice",
		tail + "  ca-file: other":                        "under its other name",
		"grpc-keepalive-timeout: 20":                     "nanoseconds",
		"client-transport-security: {allowed-cn: ['']}":  "contains only empty names",
	} {
		if _, _, err := settingsOf("--config-file", writeFile(t, text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
}

func TestIgnoredDurationMayBeShort(t *testing.T) {
	if _, _, err := settingsOf("--config-file", writeFile(t, "backend-batch-interval: 500000")); err != nil {
		t.Error(err)
	}
}

// TestSettingsBesideTheFile checks that the variable of a revocation list counts, because the file has no key for one.
func TestSettingsBesideTheFile(t *testing.T) {
	t.Setenv("ETCD_PEER_CRL_FILE", "crl")
	t.Setenv("ETCD_MAX_WALS", "1")
	values, log, err := settingsOf("--config-file", writeFile(t, "peer-transport-security: {trusted-ca-file: ca}"), "--history-retention=0")
	if err != nil || values["peer-crl-file"] != "crl" || !strings.Contains(log, "ignored:[ETCD_MAX_WALS --history-retention]") {
		t.Errorf("%v\n%s", err, log)
	}
}

func TestWarningsOfSettings(t *testing.T) {
	for args, want := range map[string]string{
		"--host-whitelist=a --host-whitelist=b": "only the last value counts",
	} {
		if _, log, err := settingsOf(strings.Fields(args)...); err != nil || !strings.Contains(log, want) {
			t.Errorf("%s: %v\n%s", args, err, log)
		}
	}
}

const password = "hunter2"

func checkNoSecret(t *testing.T, args ...string) {
	t.Helper()
	if _, log, err := settingsOf(args...); strings.Contains(fmt.Sprint(log, err), password) {
		t.Errorf("%q: %v\n%s", args, err, log)
	}
}

// TestNoFlagShowsASecret gives every flag and variable a URL with a password, and a private key.
func TestNoFlagShowsASecret(t *testing.T) {
	for _, o := range newCommandLine().options {
		for _, text := range []string{"https://root:" + password + "@127.0.0.1:1", "-----BEGIN PRIVATE KEY-----\n" + password + "\n-----END PRIVATE KEY-----"} {
			if o.name != noFlag {
				checkNoSecret(t, "--"+o.name+"="+text)
			}
			if o.key != noKey {
				checkNoSecret(t, "--config-file", writeFile(t, fmt.Sprintf("%s: %q", o.fileKey(), text)))
			}
		}
	}
}

func TestMistakesShowNoSecret(t *testing.T) {
	for _, args := range [][]string{
		{"--discovery-pasword=%s"}, {"--discovery-pasword", "%s"}, {"---discovery-password=%s"}, {"—discovery-password=%s"},
		{"--discovery-password %s"}, {"--discovery-password=", "%s"}, {"--discovery-password", "my", "%s"}, {"ETCD_DISCOVERY_PASSWORD=%s"},
		{"--discovery-token=t", "--discovery-endpoints=root:%s@a:1"}, {"--advertise-client-urls=http://root:%s/@a:1"},
		{"--auth-token=%s"}, {"--auth-token=jwt,%s"}, {"--auth-token=jwt,secret=%s"}, {"--auth-token=jwt,sign-method=HS256,priv-key=/%s"},
	} {
		args[len(args)-1] = fmt.Sprintf(args[len(args)-1], password)
		checkNoSecret(t, args...)
	}
	for _, auth := range []string{
		"password: *%s", "password: !!int %s", "password: {{%s}}", "password: [%s]", "password: {%s}", "pasword: %s", "{password:%s}",
		"token: [%s]", "username: {password: %s}", "password: a\n      password: %s", `password: "%s`,
	} {
		checkNoSecret(t, "--config-file", writeFile(t, "discovery-config:\n  client:\n    auth:\n      "+fmt.Sprintf(auth, password)))
	}
	t.Setenv("ETCD_PASSWORD", password)
	t.Setenv("ETCD_DISCOVERY_PASSWORD: "+password, "")
	checkNoSecret(t)
}

func TestPublishedCommandLine(t *testing.T) {
	got := HideSecrets([]string{"keelson", "--discovery-password=a", "-discovery-password", "b", "--name", "c", "--x=s3://d:e@f"})
	if want := []string{"keelson", "--discovery-password=xxxxx", "-discovery-password", "xxxxx", "--name", "c", "--x=s3://xxxxx@f"}; !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
}
