package pki

import (
	"errors"
	"fmt"
	"path/filepath"

	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"
)

// Kubeconfig returns a kubeconfig file for user that embeds the CA certificate, the client certificate and the key.
// server is a URL, and ca is PEM. The output is deterministic. It returns an error if ca or a part of kp is empty.
func Kubeconfig(clusterName, server string, ca []byte, user string, kp KeyPair) ([]byte, error) {
	if len(ca) == 0 || len(kp.Cert) == 0 || len(kp.Key) == 0 {
		return nil, fmt.Errorf("kubeconfig of %s: authority, certificate and key must all be there", user)
	}
	return kubeconfig(clusterName, server, ca, user, api.AuthInfo{ClientCertificateData: kp.Cert, ClientKeyData: kp.Key})
}

// RenewingKubeconfig returns a kubeconfig for user that refers to the files certPath and keyPath, and holds no secret.
// Programs read such files again when they are renewed.
func RenewingKubeconfig(clusterName, server string, ca []byte, user, certPath, keyPath string) ([]byte, error) {
	return kubeconfig(clusterName, server, ca, user, api.AuthInfo{ClientCertificate: certPath, ClientKey: keyPath})
}

// AdminKubeconfig returns a kubeconfig for the administrator that holds no secret. It refers to the certificate and key
// of [Admin] among the files of [Set.Files], which must be stored in dir.
func AdminKubeconfig(clusterName, server string, ca []byte, dir string) ([]byte, error) {
	at := filepath.Join(dir, filepath.FromSlash(leafFile("", Admin)))
	return kubeconfig(clusterName, server, ca, "admin", api.AuthInfo{ClientCertificate: at + ".crt", ClientKey: at + ".key"})
}

func kubeconfig(clusterName, server string, ca []byte, user string, login api.AuthInfo) ([]byte, error) {
	context := user + "@" + clusterName
	out, err := clientcmd.Write(api.Config{
		Clusters:       map[string]*api.Cluster{clusterName: {Server: server, CertificateAuthorityData: ca}},
		AuthInfos:      map[string]*api.AuthInfo{user: &login},
		Contexts:       map[string]*api.Context{context: {Cluster: clusterName, AuthInfo: user}},
		CurrentContext: context,
	})
	if err != nil {
		return nil, fmt.Errorf("kubeconfig of %s: %w", user, err)
	}
	return out, nil
}

// embeddedPair returns the client certificate and key of the kubeconfig's current context.
func embeddedPair(kubeconfig []byte) (KeyPair, error) {
	config, err := clientcmd.Load(kubeconfig)
	if err != nil {
		return KeyPair{}, err
	}
	context := config.Contexts[config.CurrentContext]
	if context == nil {
		return KeyPair{}, fmt.Errorf("context %q is not in the file", config.CurrentContext)
	}
	user := config.AuthInfos[context.AuthInfo]
	if user == nil || len(user.ClientCertificateData) == 0 || len(user.ClientKeyData) == 0 {
		return KeyPair{}, errors.New("no embedded client certificate and key")
	}
	return KeyPair{Cert: user.ClientCertificateData, Key: user.ClientKeyData}, nil
}
