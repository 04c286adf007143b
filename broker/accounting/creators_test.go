package accounting

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/internal/protocol/extension"
)

func letters(rng *rand.Rand) string {
	text := make([]byte, 12)
	for i := range text {
		text[i] = byte('g' + rng.IntN(20))
	}
	return string(text)
}

func TestTheCreatorIsFoundHoweverItNamesItsClients(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for want, leaker := range map[string]func(i int) (id, host string){
		"client uploader (User:app at 10.0.0.7)":   func(int) (string, string) { return "uploader", "10.0.0.7" },
		"client producer-* (User:app at 10.0.0.7)": func(i int) (string, string) { return fmt.Sprint("producer-", i), "10.0.0.7" },
		"client producer-* (User:app at 10.0.0.49 and other hosts)": func(i int) (string, string) {
			return fmt.Sprint("producer-", i), fmt.Sprint("10.0.0.", i%50)
		},
		`a client with changing ids such as "last" (User:app at 10.0.0.7)`: func(i int) (string, string) {
			if i == 9999 {
				return "last", "10.0.0.7"
			}
			return letters(rng), "10.0.0.7"
		},
	} {
		began := time.Unix(1e9, 0)
		table := New(began, 64<<10, func(string) bool { return true }) // so small that it drops the clients
		create := func(now time.Time, id, host string) {
			key := extension.ClientKey{Origin: extension.Origin{Principal: "User:app", Host: host}, ID: id}
			table.Connect(now, key, "L").Created(now, extension.ProducerIDs, "")
		}
		now := began
		for i := range 10_000 {
			now = now.Add(10 * time.Millisecond)
			if i%2 == 0 { // bystanders, far more than a ranking has slots
				create(now, letters(rng), fmt.Sprint("10.1.0.", rng.IntN(200)))
			}
			id, host := leaker(i)
			create(now, id, host)
		}
		total, top := table.Creations(now, extension.ProducerIDs)
		require.NotNil(t, top, want)
		assert.Equal(t, want, top.Name())
		assert.EqualValues(t, 15_000, total)
		assert.InDelta(t, 100, top.PerSecond(), 1, want)
		for _, slots := range table.creations.byKind[extension.ProducerIDs].current.slots {
			assert.LessOrEqual(t, len(slots), creatorSlots)
		}

		_, top = table.Creations(now.Add(time.Hour), extension.ProducerIDs)
		assert.NotNil(t, top, "the previous period counts")
		_, top = table.Creations(now.Add(2*time.Hour), extension.ProducerIDs)
		assert.Nil(t, top)
	}
}

func TestNoCreatorStandsOutAmongEqualApplications(t *testing.T) {
	now := time.Unix(1e9, 0)
	table := New(now, DefaultBudget, func(string) bool { return true })
	for i := range 1000 {
		app := string(rune('g' + i%5))
		table.Connect(now, extension.ClientKey{Origin: extension.Origin{Host: app}, ID: app}, "L").Created(now, extension.Groups, "g")
	}
	_, top := table.Creations(now, extension.Groups)
	assert.Nil(t, top)
}

func TestThePrefixIsThatOfMostNames(t *testing.T) {
	rng := rand.New(rand.NewPCG(3, 4))
	for want, name := range map[string]func(i int) string{
		"job-v2-": func(i int) string { return fmt.Sprint("job-v2-", 71_000+i) },
		"anonymous.": func(int) string {
			return fmt.Sprintf("anonymous.%08x-0000-4000-8000-%012x", rng.Uint32(), rng.Uint32())
		},
		"orders-tmp-": func(i int) string { // the application's real group must not shorten the prefix
			if i%100 == 0 {
				return "orders"
			}
			return fmt.Sprint("orders-tmp-", i)
		},
		"": func(int) string { return "orders-" + letters(rng) },
	} {
		now := time.Unix(1e9, 0)
		table := New(now, DefaultBudget, func(string) bool { return true })
		client := table.Connect(now, extension.ClientKey{ID: "app"}, "L")
		for i := range 500 {
			client.Created(now, extension.Groups, name(i))
		}
		_, top := table.Creations(now, extension.Groups)
		require.NotNil(t, top)
		assert.Equal(t, want, top.Prefix)
		assert.NotEmpty(t, top.Example)
	}
}

func TestTheHolderOfConnectionsWithoutRequestsIsNamedByItsAddress(t *testing.T) {
	now := time.Unix(1e9, 0)
	table := New(now, DefaultBudget, func(string) bool { return true })
	top := table.TopHolder(now.Add(time.Minute), func(yield func(extension.ClientKey, time.Time) bool) {
		yield(extension.ClientKey{Origin: extension.Origin{Principal: "User:shop", Host: "10.0.0.1"}, ID: "shop"}, now)
		for i := range 50 {
			yield(extension.ClientKey{Origin: extension.Origin{Principal: "User:CN=probe", Host: "10.0.0.7"}}, now.Add(time.Duration(i)*time.Second))
		}
	})
	require.NotNil(t, top)
	assert.Equal(t, "a client that has sent no client id (User:CN=probe at 10.0.0.7)", top.Name())
	assert.EqualValues(t, 50, top.Count)
}
