using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization;
using Moq;
using Quorate.Client.Json;

namespace Quorate.Client.Tests;

/// <summary>The everyday calls for one key.</summary>
public sealed partial class ValueTests : MemberTests
{
    [Fact]
    public async Task Of_several_writers_only_one_creates_a_key_and_only_one_updates_it()
    {
        long lease = (await Etcd.GrantLeaseAsync(TimeSpan.FromHours(1))).Id;
        long created = await WinnerAsync(() => Etcd.TryCreateAsync("k", "1", lease));
        long updated = await WinnerAsync(() => Etcd.TryUpdateAsync("k", "2", created));
        Assert.Equal(EtcdModelFactory.EtcdPair("k", "2", created, updated, version: 2, lease), await Etcd.GetAsync("k"));

        await Etcd.DeleteAsync("k");
        Assert.Null(await Etcd.TryUpdateAsync("k", "3", updated));

        static async Task<long> WinnerAsync(Func<Task<long?>> write) =>
            Assert.Single((await Task.WhenAll(write(), write(), write())).OfType<long>());
    }

    [Fact]
    public async Task A_put_with_a_TTL_attaches_a_lease_and_leaves_none_behind_if_it_is_refused()
    {
        await Assert.ThrowsAsync<EtcdException>(() => Etcd.PutWithTtlAsync("", "v", TimeSpan.FromHours(1)));
        await Etcd.PutWithTtlAsync("k", "v", TimeSpan.FromHours(1));

        LeaseInfo lease = (await Etcd.GetLeaseAsync(Assert.Single(await Etcd.ListLeasesAsync()), withKeys: true))!;
        Assert.Equal((TimeSpan.FromHours(1), "k"), (lease.GrantedTtl, $"{lease.Keys.Single()}"));
    }

    [Fact]
    public async Task The_history_of_a_key_ends_at_its_creation_or_at_the_compaction()
    {
        long deleted = await Etcd.PutAsync("k", "earlier");
        await Etcd.DeleteAsync("k");
        Assert.Empty(await HistoryAsync());
        await Etcd.PutAsync("k", "1");
        await Etcd.PutAsync("k", "2");
        long between = await Etcd.PutAsync("other", "");
        await Etcd.PutAsync("k", "3");
        Assert.Equal(["3", "2", "1"], await HistoryAsync());
        Assert.Equal(["earlier"], await HistoryAsync(deleted));

        await Etcd.CompactAsync(between);
        Assert.Equal(["3", "2"], await HistoryAsync());
        await Assert.ThrowsAsync<EtcdCompactedException>(() => HistoryAsync(deleted));

        async Task<List<string>> HistoryAsync(long revision = 0) =>
            await Etcd.ReadHistoryAsync("k", revision).Select(pair => pair.ValueText).ToListAsync();
    }

    [Fact]
    public void A_field_that_the_type_lacks_need_not_be_UTF8() => Assert.Equal(new Town("Bonn"), EtcdModelFactory
        .EtcdPair("k", Encoding.Latin1.GetBytes("""{"Name":"Bonn","Near":"Köln"}""")).ReadJson(Types.Default.Town));

    [Fact]
    public async Task A_JSON_watch_continues_after_an_invalid_value()
    {
        var options = new WatchOptions { StartRevision = await Etcd.PutAsync("k", "{"), WithPrevious = true };
        await Etcd.PutJsonAsync("k", new Town("Köln"), Types.Default.Town);
        await Etcd.DeleteAsync("k");
        JsonEntry<Town>[] changes = await Etcd.WatchJsonAsync("k", Types.Default.Town, options).Take(3).ToArrayAsync();

        Assert.StartsWith("the value of k at revision 2 ", Assert.Throws<JsonException>(() => changes[0].Value).Message);
        Assert.Equal(new Town("Köln"), changes[1].Value);
        Assert.Equal((true, null, "Köln"), (changes[2].IsDelete, changes[2].Value, changes[2].Previous?.Value?.Name));
        Assert.Null(await Etcd.GetJsonAsync("k", Types.Default.Town));
    }

    [Theory]
    [InlineData("utf-8")]
    [InlineData("utf-16")]
    [InlineData("utf-16BE")]
    public async Task JSON_from_a_file_with_a_byte_order_mark_is_read_also_through_a_mock(string encoding)
    {
        byte[] file = Encoding.GetEncoding(encoding).GetBytes("\ufeff{\"Name\": \"Köln\"}\r\n");
        var mock = new Mock<EtcdClient>();
        mock.Setup(client => client.GetAsync("k", default)).ReturnsAsync(EtcdModelFactory.EtcdPair("k", file));
        Assert.Equal(new Town("Köln"), (await mock.Object.GetJsonAsync("k", Types.Default.Town))!.Value);
    }

    private sealed record Town(string Name);

    [JsonSerializable(typeof(Town))]
    private sealed partial class Types : JsonSerializerContext;
}
