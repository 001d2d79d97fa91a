package main

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/spf13/cobra"
)

// checkFlagRules tells which flags are missing, or exclude each other, in plainer words than cobra's.
func checkFlagRules(cmd *cobra.Command) error {
	var wrong []string
	for _, err := range []error{cmd.ValidateRequiredFlags(), cmd.ValidateFlagGroups()} {
		if err != nil {
			wrong = append(wrong, plainRule(err.Error()))
		}
	}
	if len(wrong) == 0 {
		return nil
	}
	text := fmt.Sprintf("%s: see %s --help", strings.Join(wrong, "; "), cmd.CommandPath())
	return usageError(errors.New(text), insteadOf(cmd, ""))
}

func plainRule(told string) string {
	for _, rule := range []struct{ told, between, plain string }{
		{`^required flag\(s\) "(.*)" not set$`, " and ", "%s must be given"},
		{`^at least one of the flags in the group \[(.*)\] is required$`, " or ", "%s must be given"},
		{`none of the others can be; \[(.*)\] were all set$`, " and ", "%s exclude each other: give one of them"},
	} {
		if found := regexp.MustCompile(rule.told).FindStringSubmatch(told); found != nil {
			names := strings.Fields(strings.ReplaceAll(found[1], `", "`, " "))
			return fmt.Sprintf(rule.plain, "--"+strings.Join(names, rule.between+"--"))
		}
	}
	return told
}
