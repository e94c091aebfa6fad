using Google.Protobuf;
using Quorate.Client;
using Quorate.Etcdctl.Commands;
using Quorate.Testing;

namespace Quorate.Tools.Tests;

/// <summary>What a mirror from /s/ to /p/ does with leased keys, and with keys that only its destination has.</summary>
[Collection("console")]
public sealed class MirrorLeftoverTests : IAsyncLifetime
{
    private const long Lease = 7;

    private EtcdTestCluster _cluster = null!;
    private EtcdClient _client = null!;
    private long _head;

    public async ValueTask InitializeAsync()
    {
        _cluster = await EtcdTestCluster.StartAsync(configure: options => options.Flags["bcrypt-cost"] = "4");
        _client = _cluster.Connect(options => options with { CallTimeout = TimeSpan.FromMinutes(1) });
        await _client.GrantLeaseAsync(TimeSpan.FromHours(1), Lease);
        foreach (string key in (string[])["/s/a", "/s/lock@", "/s/z", "/p/a", "/p/gone", "/p/lock", "/p/own@", "/p/zz", "/p0"])
        {
            _head = await _client.PutAsync(key.TrimEnd('@'), "", key.EndsWith('@') ? Lease : 0);
        }
    }

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Theory]
    [InlineData(false, "/p/a /p/lock /p/own /p/z /p0", "Deleted 2 keys")]
    [InlineData(true, "/p/a /p/own /p/z /p0", "Deleted 3 keys")]
    public async Task Delete_removes_the_other_keys_that_have_no_lease(bool skipsLeased, string state, string message)
    {
        using var messages = new StringWriter();
        long revision = await new MirrorPruner(_client, _client, Keys(skipsLeased), messages).PruneAsync(mayDeleteAll: false);
        await new Mirror(_client, _client, Keys(skipsLeased), 128, TextWriter.Null).CopyAsync(revision);
        Assert.Equal(state, await StateAsync());
        Assert.Matches($"^{message} .* Kept 1 key ", messages.ToString());
    }

    [Fact]
    public async Task By_default_a_mirror_says_what_stays()
    {
        using var warnings = new StringWriter();
        var mirror = new Mirror(_client, _client, Keys(skipsLeased: false), 128, warnings);
        await mirror.CopyAsync(_head);
        await mirror.WarnOfOtherKeysAsync();
        Assert.Matches("(?s)such as \"/s/lock\".*keeps 3 keys under \"/p/\"", warnings.ToString());
        Assert.Equal("/p/a /p/gone /p/lock /p/own /p/z /p/zz /p0", await StateAsync());
    }

    [Fact]
    public async Task A_mirror_needs_no_permission_to_read_its_destination()
    {
        await _client.AddUserAsync("root", "p");
        await _client.AddUserAsync("ann", "p");
        foreach (string name in (string[])["root", "ann"])
        {
            await _client.AddRoleAsync(name);
            await _client.GrantRoleAsync(name, name);
        }

        await _client.EnableAuthAsync();
        using var warnings = new StringWriter();
        EtcdClient ann = _cluster.Connect(options => options with { User = "ann", Password = "p", KeepsEtcdTexts = true });
        await new Mirror(ann, ann, Keys(skipsLeased: false), 128, warnings).WarnOfOtherKeysAsync();
        Assert.Contains("cannot be counted (etcdserver: permission denied)", warnings.ToString());
    }

    [Theory]
    [InlineData("--prefix=/s/ --dest-prefix=/p/ --rev=2", "give --delete or --rev, not both")]
    [InlineData("--prefix=/typo/ --dest-prefix=/p/", "refuses a source without keys")]
    [InlineData("--prefix=/s --dest-prefix=/p", "would also reach longer names")]
    [InlineData("--prefix=/s/ --dest-prefix=/p", "ends with a slash")]
    [InlineData("--max-txn-ops=9", "give --prefix or --all-keys")]
    [InlineData("--prefix=/s/ --no-dest-prefix --all-keys", "could delete keys of the source")]
    public async Task Delete_is_refused_where_it_would_hit_other_keys(string flags, string message)
    {
        string endpoint = _client.Options.Endpoints[0];
        (int code, _, string error) = await InProcessEtcdctl
            .RunAsync([$"--endpoints={endpoint}", "make-mirror", "--delete", .. flags.Split(' '), endpoint]);
        Assert.Contains(message, error);
        Assert.Equal((128, _head + 1), (code, await _client.PutAsync("/other", "")));
    }

    private static MirroredKeys Keys(bool skipsLeased) =>
        new(ByteString.CopyFromUtf8("/s/"), ByteString.CopyFromUtf8("/p/"), skipsLeased);

    private async Task<string> StateAsync() =>
        string.Join(' ', (await _client.GetPrefixAsync("/p")).Select(pair => pair.KeyText));
}
