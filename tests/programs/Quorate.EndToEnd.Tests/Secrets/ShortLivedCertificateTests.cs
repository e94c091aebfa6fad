using System.Collections.Concurrent;
using System.Text.RegularExpressions;
using Quorate.Client;
using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Secrets;

/// <summary>Go's client, ours and a JSON client with certificates that last seconds.</summary>
[Interop]
public sealed class ShortLivedCertificateTests : IAsyncDisposable
{
    private const string Pod = "spiffe://corp/ns/pay/sa/api";

    private static readonly TimeSpan s_lifetime = TimeSpan.FromSeconds(8);

    private readonly ExternalCaCluster _cluster = new();

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Clients_lose_nothing_while_they_renew_and_are_cut_off_when_they_stop(bool hasGoLeader)
    {
        await using EtcdClient admin = await StartAsync(hasGoLeader);
        string[] urls = [.. _cluster.Members.Take(2).Select(member => member.Host.ClientUrl)];
        ExternalIssuer.Files files = Renew();
        using var stop = new CancellationTokenSource();
        Task renewing = Task.Factory.StartNew(() =>
        {
            while (!stop.Token.WaitHandle.WaitOne(s_lifetime / 16))
            {
                files = Renew();
            }
        }, TaskCreationOptions.LongRunning);

        await using var go = RunningProgram.Start("env",
            ["-C", _cluster.Folder, $"{Programs.Root}/artifacts/applications/go", "go", string.Join(',', urls), "no-password"]);
        await using var ours = new EtcdClient(_cluster.OptionsOf(files, urls));
        using var json = new HttpClient(_cluster.HandlerOf(files));
        Task<HttpResponseMessage> PutJsonAsync() =>
            json.PostAsync($"{urls[0]}/v3/kv/put", new StringContent("""{"key":"L2pzb24="}"""));
        await using EtcdSession session = await ours.OpenSessionAsync(TimeSpan.FromSeconds(10));
        await using EtcdLock held = await session.LockAsync("/locks/ours");
        ConcurrentQueue<long> seen = [];
        Task watching = WatchAsync(ours, await admin.PutAsync("/busy", ""), seen);
        await go.PrintedAsync("locked");
        await Eventually.HoldsAsync(async () => await admin.PutAsync("/busy", "") > 0 && GoEvents().Length > 0);

        // Each connection is replaced at least twice in this time.
        for (DateTime end = DateTime.UtcNow + (s_lifetime * 2); DateTime.UtcNow < end;)
        {
            await ours.PutAsync("/busy", "");
            (await PutJsonAsync()).EnsureSuccessStatusCode().Dispose();
            await Task.Delay(20); // This only limits the load.
        }

        long last = (await admin.GetAsync("/busy"))!.Version;
        await Eventually.HoldsAsync(() => seen.Contains(last) && GoEvents().Contains(last), () => go.Ending);
        Assert.Equal(Enumerable.Range(1, (int)last).Select(version => (long)version), seen);
        Assert.Equal(seen.SkipWhile(version => version < GoEvents()[0]), GoEvents());
        Assert.DoesNotMatch("failed put|failed get|ended|lost the", go.Output);
        Assert.False(held.IsLost);

        await stop.CancelAsync();
        await renewing;
        await Eventually.HoldsAsync(() => DateTime.UtcNow > files.End.AddSeconds(1));
        await Eventually.HoldsAsync(async () => await Record.ExceptionAsync(PutJsonAsync) is HttpRequestException);
        await Eventually.HoldsAsync(async () => await Record.ExceptionAsync(() => ours.GetAsync("/busy")) is EtcdException error
            && error.Message.Contains("expired", StringComparison.Ordinal));
        long written = (await admin.GetAsync("/keys/go"))!.Version;
        await admin.PutAsync("/busy", "");

        await Eventually.HoldsAsync(async () => await admin.CountAsync(KeyRange.Prefix("/locks/ours")) == 0);
        Assert.Equal(written, (await admin.GetAsync("/keys/go"))!.Version);
        Assert.Equal((last, last), (seen.Last(), GoEvents()[^1]));
        await ours.DisposeAsync();
        await watching.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);

        long[] GoEvents() => [.. Regex.Matches(go.Output, @"event 0 (\d+)\n").Select(each => long.Parse(each.Groups[1].Value))];
    }

    private static async Task WatchAsync(EtcdClient client, long revision, ConcurrentQueue<long> versions)
    {
        await foreach (WatchBatch batch in client.WatchAsync("/busy", new WatchOptions { StartRevision = revision }))
        {
            batch.Events.ToList().ForEach(change => versions.Enqueue(change.Pair.Version));
        }
    }

    private ExternalIssuer.Files Renew() => _cluster.Issuer.Issue("client", Pod, s_lifetime);

    private async Task<EtcdClient> StartAsync(bool hasGoLeader)
    {
        GoEtcd go = GoEtcd.Newest;
        await _cluster.StartAsync(hasGoLeader ? go.Etcd : null, go.CompatFlag, "--election-timeout=5000");
        await _cluster.AddUserAsync(Pod, "/");
        EtcdClient admin = _cluster.ConnectAdmin();
        ulong leader = (await admin.ListMembersAsync()).Single(member => member.Name == "m3").Id;
        await _cluster.Admin.UntilAsync(_ => true, "move-leader", $"{leader:x}");
        await Task.WhenAll(Enumerable.Range(0, 40).Select(number => admin.PutAsync($"/list/{number}", "")));
        return admin;
    }
}
