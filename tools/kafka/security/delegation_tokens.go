package security

import (
	"context"
	"encoding/base64"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"barnabas/internal/protocol/acl"
	"barnabas/tools/kafka/cli"
	"barnabas/tools/kafka/connect"
	"barnabas/tools/kafka/options"
)

var delegationTokenOptions = []options.Option{
	{Name: "bootstrap-server", Arity: options.One, Value: "String", Doc: "Brokers to connect to, as host:port, separated by commas. Required."},
	{Name: "command-config", Arity: options.One, Value: "String", Doc: "Properties file with client configs. " +
		"Required: token requests need a client that is authenticated, and not by a token."},
	{Name: "create", Doc: "Create a token. --renewer-principal names its renewers."},
	{Name: "describe", Doc: "Describe the tokens of the principals of --owner-principal, or all tokens that the client may describe."},
	{Name: "expire", Doc: "Expire a token after --expiry-time-period."},
	{Name: "expiry-time-period", Arity: options.MaybeNumber, Value: "Long", Doc: "Milliseconds from now until the token expires; -1 expires it at once."},
	{Name: "help", Doc: "Print this text."},
	{Name: "hmac", Arity: options.Maybe, Value: "String", Doc: "HMAC of the token, in base64."},
	{Name: "max-life-time-period", Arity: options.MaybeNumber, Value: "Long",
		Doc: "Maximum lifetime of the token in milliseconds; -1 uses the brokers' maximum (delegation.token.max.lifetime.ms)."},
	{Name: "owner-principal", Arity: options.Maybe, Value: "String",
		Doc: "Owner, as principalType:name. With --create: the token's owner, if not the requester."},
	{Name: "renew", Doc: "Renew a token for --renew-time-period."},
	{Name: "renew-time-period", Arity: options.MaybeNumber, Value: "Long",
		Doc: "Milliseconds from now until the token expires; -1 uses the brokers' default (delegation.token.expiry.time.ms)."},
	{Name: "renewer-principal", Arity: options.Maybe, Value: "String", Doc: "Principal that may renew the token, as principalType:name. Repeatable."},
	{Name: "version", Doc: "Print the version."},
}

// tokenActions are the actions, each with its required and conflicting options.
var tokenActions = []struct {
	name          string
	needs, denies []string
	run           func(cmd cli.Command, client *kgo.Client, set *options.Set) error
}{
	{"create", []string{"max-life-time-period"}, []string{"hmac", "renew-time-period", "expiry-time-period"}, createToken},
	{"renew", []string{"hmac", "renew-time-period"},
		[]string{"renewer-principal", "max-life-time-period", "expiry-time-period", "owner-principal"}, renewToken},
	{"expire", []string{"hmac", "expiry-time-period"}, []string{"renew", "max-life-time-period", "renew-time-period", "owner-principal"}, expireToken},
	{"describe", nil, []string{"renew-time-period", "max-life-time-period", "hmac", "expiry-time-period"}, describeTokens},
}

// DelegationTokens is kafka-delegation-tokens.
func DelegationTokens(args []string, _ io.Reader, stdout, stderr io.Writer) int {
	cmd := cli.Command{Class: "kafka.admin.DelegationTokenCommand",
		Intro: "This tool helps to create, renew, expire, or describe delegation tokens.", Options: delegationTokenOptions,
		OnParseError: cli.AsException, Stdout: stdout, Stderr: stderr}
	if cli.Compat39() {
		cmd.OnParseError = cli.OnlyReason
	}
	set, code, over := cmd.Parse(args)
	if over {
		return code
	}
	run, reason := tokenAction(set)
	if reason != "" {
		return cmd.Usage(reason)
	}
	client, err := connectForTokens(cmd, set)
	if err != nil {
		return cmd.Uncaught(err)
	}
	defer client.Close()
	switch err := run(cmd, client, set); {
	case err == nil:
		return 0
	case cli.Compat39():
		fmt.Fprintf(stderr, "%s\n%s\n", cli.ExecutionFailure(err), cli.StackTrace(err))
	default:
		fmt.Fprintf(stdout, "Error while executing delegation token command : %s\n", cli.ExecutionFailure(err))
	}
	return 1
}

// tokenAction returns the action, or why the options are invalid together.
func tokenAction(set *options.Set) (run func(cli.Command, *kgo.Client, *options.Set) error, mistake string) {
	needs := []string{"bootstrap-server", "command-config"}
	actions := 0
	for _, a := range tokenActions {
		if set.Has(a.name) {
			actions++
			run, needs = a.run, append(needs, a.needs...)
		}
	}
	if actions != 1 {
		return nil, "Command must include exactly one action: --create, --renew, --expire or --describe"
	}
	for _, needed := range needs {
		if !set.Has(needed) {
			return nil, cli.MissingOption(needed)
		}
	}
	for _, a := range tokenActions {
		for _, denied := range a.denies {
			if set.Has(a.name) && set.Has(denied) {
				return nil, cli.ConflictingOptions(a.name, denied)
			}
		}
	}
	return run, ""
}

// connectForTokens creates a client that never requests a token for another owner from an older
// broker, which would create it for the requester.
func connectForTokens(cmd cli.Command, set *options.Set) (*kgo.Client, error) {
	props, err := connect.AdminClient.Properties(set)
	if err != nil {
		return nil, err
	}
	if !set.Has("create") || !set.Has("owner-principal") {
		return connect.Admin{Stderr: cmd.Stderr}.ConnectWith(props)
	}
	var least kversion.Versions
	least.SetMaxKeyVersion(kmsg.CreateDelegationToken.Int16(), createForOthers)
	return connect.Admin{Stderr: cmd.Stderr}.ConnectWith(props, kgo.MinVersions(&least))
}

// createForOthers is the version of CreateDelegationToken from which on a request can name another
// owner (KIP-373).
const createForOthers = 3

func createToken(cmd cli.Command, client *kgo.Client, set *options.Set) error {
	renewers, err := readPrincipals(set.Values("renewer-principal"))
	if err != nil {
		return err
	}
	req := kmsg.NewPtrCreateDelegationTokenRequest()
	if req.MaxLifetimeMillis, err = set.Int("max-life-time-period", 0); err != nil {
		return err
	}
	fmt.Fprintf(cmd.Stdout, "Calling create token operation with renewers :%s , max-life-time-period :%d\n", principalTexts(renewers), req.MaxLifetimeMillis)
	for _, r := range renewers {
		req.Renewers = append(req.Renewers, kmsg.CreateDelegationTokenRequestRenewer{PrincipalType: r.Type, PrincipalName: r.Name})
	}
	owners, err := readPrincipals(set.Values("owner-principal"))
	if err != nil {
		return err
	}
	if len(owners) > 0 {
		req.OwnerPrincipalType, req.OwnerPrincipalName = &owners[0].Type, &owners[0].Name
	}
	resp, err := req.RequestWith(context.Background(), client)
	if err == nil {
		err = cli.CheckResponse(resp.ErrorCode, nil)
	}
	if err != nil {
		return err
	}
	fmt.Fprintf(cmd.Stdout, "Created delegation token with tokenId : %s\n", resp.TokenID)
	row := tokenRow{
		id: resp.TokenID, hmac: resp.HMAC, owner: acl.Principal{Type: resp.PrincipalType, Name: resp.PrincipalName}, renewers: renewers,
		requester: acl.Principal{Type: resp.TokenRequesterPrincipalType, Name: resp.TokenRequesterPrincipalName},
		issued:    resp.IssueTimestamp, expires: resp.ExpiryTimestamp, latest: resp.MaxTimestamp,
	}
	printTokens(cmd, []tokenRow{row})
	return nil
}

func renewToken(cmd cli.Command, client *kgo.Client, set *options.Set) error {
	return changeTokenExpiry(cmd, set, "renew", "renew-time-period", func(hmac []byte, period int64) (int64, int16, error) {
		req := kmsg.NewPtrRenewDelegationTokenRequest()
		req.HMAC, req.RenewTimeMillis = hmac, period
		resp, err := req.RequestWith(context.Background(), client)
		if err != nil {
			return 0, 0, err
		}
		return resp.ExpiryTimestamp, resp.ErrorCode, nil
	})
}

func expireToken(cmd cli.Command, client *kgo.Client, set *options.Set) error {
	return changeTokenExpiry(cmd, set, "expire", "expiry-time-period", func(hmac []byte, period int64) (int64, int16, error) {
		req := kmsg.NewPtrExpireDelegationTokenRequest()
		req.HMAC, req.ExpiryPeriodMillis = hmac, period
		resp, err := req.RequestWith(context.Background(), client)
		if err != nil {
			return 0, 0, err
		}
		return resp.ExpiryTimestamp, resp.ErrorCode, nil
	})
}

// changeTokenExpiry changes the expiry time of the token of --hmac.
func changeTokenExpiry(
	cmd cli.Command, set *options.Set, operation, option string,
	send func(hmac []byte, period int64) (expires int64, code int16, err error),
) error {
	text, err := set.Value("hmac")
	if err != nil {
		return err
	}
	period, err := set.Int(option, 0)
	if err != nil {
		return err
	}
	before := ""
	if operation == "expire" && !cli.Compat39() {
		before = " "
	}
	fmt.Fprintf(cmd.Stdout, "Calling %s token operation with hmac :%s , %s-time-period :%s%d\n", operation, text, operation, before, period)
	hmac, err := base64.StdEncoding.DecodeString(text)
	if err != nil {
		return &cli.ArgumentError{Reason: "--hmac is not base64: " + err.Error()}
	}
	expires, code, err := send(hmac, period)
	if err == nil {
		err = cli.CheckResponse(code, nil)
	}
	if err != nil {
		return err
	}
	fmt.Fprintf(cmd.Stdout, "Completed %s operation. New expiry date : %s", operation, tokenDate(expires))
	if !cli.Compat39() {
		fmt.Fprintln(cmd.Stdout)
	}
	return nil
}

// describeTokens requests all tokens when no owner is given, as the help says and 2.8's tool does.
// 3.9's tool sends an empty owner list and finds none.
func describeTokens(cmd cli.Command, client *kgo.Client, set *options.Set) error {
	owners, err := readPrincipals(set.Values("owner-principal"))
	if err != nil {
		return err
	}
	switch {
	case len(owners) == 0:
		fmt.Fprintln(cmd.Stdout, "Calling describe token operation for current user.")
	case cli.Compat39():
		fmt.Fprintf(cmd.Stdout, "Calling describe token operation for owners: %s\n", principalTexts(owners))
	default:
		fmt.Fprintf(cmd.Stdout, "Calling describe token operation for owners :%s\n", principalTexts(owners))
	}
	req := kmsg.NewPtrDescribeDelegationTokenRequest()
	for _, o := range owners {
		req.Owners = append(req.Owners, kmsg.DescribeDelegationTokenRequestOwner{PrincipalType: o.Type, PrincipalName: o.Name})
	}
	resp, err := req.RequestWith(context.Background(), client)
	if err == nil {
		err = cli.CheckResponse(resp.ErrorCode, nil)
	}
	if err != nil {
		return err
	}
	fmt.Fprintf(cmd.Stdout, "Total number of tokens : %d", len(resp.TokenDetails))
	if !cli.Compat39() {
		fmt.Fprintln(cmd.Stdout)
	}
	var rows []tokenRow
	for _, d := range resp.TokenDetails {
		row := tokenRow{
			id: d.TokenID, hmac: d.HMAC, owner: acl.Principal{Type: d.PrincipalType, Name: d.PrincipalName},
			requester: acl.Principal{Type: d.TokenRequesterPrincipalType, Name: d.TokenRequesterPrincipalName},
			issued:    d.IssueTimestamp, expires: d.ExpiryTimestamp, latest: d.MaxTimestamp,
		}
		for _, r := range d.Renewers {
			row.renewers = append(row.renewers, acl.Principal{Type: r.PrincipalType, Name: r.PrincipalName})
		}
		rows = append(rows, row)
	}
	printTokens(cmd, rows)
	return nil
}

func principalTexts(principals []acl.Principal) string {
	texts := make([]string, len(principals))
	for i, p := range principals {
		texts[i] = p.String()
	}
	return cli.JavaList(texts)
}

// tokenRow is a token as it is printed.
type tokenRow struct {
	id                      string
	hmac                    []byte
	owner, requester        acl.Principal
	renewers                []acl.Principal
	issued, expires, latest int64
}

// printTokens prints the table, which has a column more since 3.9.
func printTokens(cmd cli.Command, rows []tokenRow) {
	columns := []string{"TOKENID", "HMAC", "OWNER", "REQUESTER", "RENEWERS", "ISSUEDATE", "EXPIRYDATE", "MAXDATE"}
	const requester = 3
	cells := func(row []string) string {
		widths := []int{15, 30, 15, 15, 25, 15, 15, 15}
		if !cli.Compat39() {
			row, widths = slices.Delete(row, requester, requester+1), slices.Delete(widths, requester, requester+1)
		}
		padded := make([]string, len(row))
		for i, cell := range row {
			padded[i] = fmt.Sprintf("%-*s", widths[i], cell)
		}
		return strings.Join(padded, " ")
	}
	fmt.Fprintf(cmd.Stdout, "\n%s", cells(columns))
	if cli.Compat39() {
		fmt.Fprintln(cmd.Stdout)
	}
	for _, r := range rows {
		fmt.Fprintf(cmd.Stdout, "\n%s\n", cells([]string{r.id, base64.StdEncoding.EncodeToString(r.hmac),
			r.owner.String(), r.requester.String(), principalTexts(r.renewers),
			tokenDate(r.issued), tokenDate(r.expires), tokenDate(r.latest)}))
	}
}

func tokenDate(millis int64) string { return time.UnixMilli(millis).Format("2006-01-02T15:04") }
