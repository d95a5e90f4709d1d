// The controllers of cert-manager that a CA issuer needs, and no more: the stock program brings every cloud's SDK. There is no
// webhook, so only the CRDs' schemas check what is applied.
package main

import (
	"context"
	"flag"
	"log"
	"os"
	"time"

	"github.com/cert-manager/cert-manager/pkg/controller"
	_ "github.com/cert-manager/cert-manager/pkg/controller/certificaterequests/approver"
	_ "github.com/cert-manager/cert-manager/pkg/controller/certificaterequests/ca"
	_ "github.com/cert-manager/cert-manager/pkg/controller/certificaterequests/selfsigned"
	_ "github.com/cert-manager/cert-manager/pkg/controller/certificates/issuing"
	_ "github.com/cert-manager/cert-manager/pkg/controller/certificates/keymanager"
	_ "github.com/cert-manager/cert-manager/pkg/controller/certificates/readiness"
	_ "github.com/cert-manager/cert-manager/pkg/controller/certificates/requestmanager"
	_ "github.com/cert-manager/cert-manager/pkg/controller/certificates/trigger"
	_ "github.com/cert-manager/cert-manager/pkg/controller/clusterissuers"
	_ "github.com/cert-manager/cert-manager/pkg/controller/issuers"
	_ "github.com/cert-manager/cert-manager/pkg/issuer/ca"
	_ "github.com/cert-manager/cert-manager/pkg/issuer/selfsigned"
)

// The stock program's defaults.
const (
	workers    = 5
	backoffMin = time.Hour
	backoffMax = 32 * time.Hour
)

func main() {
	var options controller.ContextOptions
	flags := flag.NewFlagSet("cert-manager", flag.ExitOnError) // a library has taken --kubeconfig in the default set
	flags.StringVar(&options.Kubeconfig, "kubeconfig", "", "file that says where the cluster is")
	flags.StringVar(&options.ClusterResourceNamespace, "cluster-resource-namespace", "", "namespace of the ClusterIssuers' Secrets")
	flags.Parse(os.Args[1:])
	options.CertificateRequestMinimumBackoffDuration = backoffMin
	options.CertificateRequestMaximumBackoffDuration = backoffMax
	ctx := context.Background()
	factory := must(controller.NewContextFactory(ctx, options))
	for _, construct := range controller.Known() { // those that are imported above
		one := must(construct(factory))
		go func() { log.Fatal(one.Run(workers, ctx)) }()
	}
	shared := must(factory.Build())
	shared.SharedInformerFactory.Start(ctx.Done())
	shared.KubeSharedInformerFactory.Start(ctx.Done())
	select {}
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}
