package store

import "testing"

func TestRegionOfEndpoint(t *testing.T) {
	for endpoint, want := range map[string]string{
		"s3.eu-central-1.amazonaws.com":                              "eu-central-1",
		"S3.EU-Central-1.amazonaws.com:443":                          "eu-central-1",
		"s3-eu-west-1.amazonaws.com":                                 "eu-west-1",
		"s3.dualstack.ap-southeast-2.amazonaws.com":                  "ap-southeast-2",
		"s3-fips.dualstack.us-east-2.amazonaws.com":                  "us-east-2",
		"s3-fips-us-gov-west-1.amazonaws.com":                        "us-gov-west-1",
		"s3.cn-northwest-1.amazonaws.com.cn":                         "cn-northwest-1",
		"s3.eusc-de-east-1.amazonaws.eu":                             "eusc-de-east-1",
		"bucket.vpce-1a2b3c4d-5e6f.s3.eu-west-3.vpce.amazonaws.com":  "eu-west-3",
		"s3.us-west-004.backblazeb2.com":                             "us-west-004",
		"s3.fr-par.scw.cloud":                                        "fr-par",
		"s3.gra.io.cloud.ovh.net":                                    "gra",
		"tenant.compat.objectstorage.eu-frankfurt-1.oraclecloud.com": "eu-frankfurt-1",
		"s3.amazonaws.com":                                           "us-east-1",
		"s3-external-1.amazonaws.com":                                "us-east-1",
		"minio-1.elb.eu-west-1.amazonaws.com":                        "us-east-1",
		"ec2-192-0-2-1.eu-west-1.compute.amazonaws.com":              "us-east-1",
		"s3.eu-west-1.example.com":                                   "us-east-1",
		"10.0.0.5:9000":                                              "us-east-1",
	} {
		if got := regionOf(endpoint); got != want {
			t.Errorf("%s: got %s, want %s", endpoint, got, want)
		}
	}
}
