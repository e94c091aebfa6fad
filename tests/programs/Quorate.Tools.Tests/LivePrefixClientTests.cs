using Google.Protobuf;
using Quorate.Admin.Plans;
using Quorate.Client;
using Quorate.Protocol.KeyValues;
using Quorate.Testing;

namespace Quorate.Tools.Tests;

public sealed class LivePrefixClientTests
{
    [Fact]
    public async Task A_prefix_that_is_read_in_narrower_ranges_yields_each_of_its_keys_once()
    {
        var random = new Random(1);
        string[] starts = ["61", "61FF", "61FFFF00", "62", "FF", "FFFF"], bytes = ["00", "01", "61", "FE", "FF"];
        string[] keys = [.. Enumerable.Range(0, 60_000)
            .Select(number => starts[number % starts.Length] + string.Concat(random.GetItems(bytes, random.Next(16))))
            .Distinct().Order(StringComparer.Ordinal)];
        await using EtcdTestCluster cluster = await EtcdTestCluster.StartAsync();
        EtcdClient client = cluster.Connect(options => options with { CallTimeout = TimeSpan.FromMinutes(1) });
        var writer = new PlanWriter(new LivePrefixClient(client, ByteString.Empty), null, _ => { });
        await writer.WriteAsync(keys.Select(key => new PlanStep(PlanAction.Create, null, new KeyValue { Key = FromHex(key) }))
            .ToAsyncEnumerable(), default);

        foreach (string prefix in (string[])["", "61", "61FF", "FF"])
        {
            Assert.Equal(keys.Where(key => key.StartsWith(prefix, StringComparison.Ordinal)),
                await new LivePrefixClient(client, FromHex(prefix)).ReadAsync(writer.LastRevision, mayAdvance: false, default)
                    .Take(keys.Length + 1).Select(pair => Convert.ToHexString(pair.Key.Span)).ToListAsync());
        }
    }

    private static ByteString FromHex(string text) => ByteString.CopyFrom(Convert.FromHexString(text));
}
