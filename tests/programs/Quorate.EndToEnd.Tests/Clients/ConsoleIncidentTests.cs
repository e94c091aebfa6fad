using System.Text;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Quorate.Client;
using Quorate.EndToEnd.Tests.Processes;
using Quorate.EndToEnd.Tests.Secrets;

namespace Quorate.EndToEnd.Tests.Clients;

/// <summary>Stages incidents on a secure cluster with Kubernetes-like data. Each user calls a different member.</summary>
public sealed class ConsoleIncidentTests : IAsyncDisposable
{
    private const string Pods = "/registry/pods/";
    private const string Events = "/registry/events/ci/";
    private const string NodeLease = "/registry/leases/kube-node-lease/node-1";
    private const string Secret = "/registry/secrets/shop/database";

    private readonly SecretCluster _cluster = new("https");

    /// <summary>Knows only m1, so the commands must find the other members.</summary>
    private Ctl Operator => _cluster.Admin with { Endpoints = _cluster.Members[0].Host.ClientUrl };

    private string AuditLog => $"{_cluster.Folder}/audit.log";

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Fact]
    [Interop]
    public async Task One_command_and_one_page_name_the_cause_of_each_incident()
    {
        await ConsoleBrowser.RequireAsync();
        _cluster.Members[2].ExtraArguments.Add($"--audit-log={AuditLog}");
        await _cluster.CreateSecretAsync();
        await _cluster.InitAsync("--quota-backend-bytes=8000000");
        await _cluster.ChangeAsync("role add kubernetes");
        await _cluster.ChangeAsync("role grant-permission kubernetes readwrite /registry/ --prefix");
        await using EtcdClient apiServer = await AddUserAsync("apiserver", _cluster.Members[0]);
        await using EtcdClient dashboard = await AddUserAsync("dashboard", _cluster.Members[1]);
        await using EtcdClient deploy = await AddUserAsync("deploy", _cluster.Members[2]);

        // A linearizable read, after which each member knows the users.
        await _cluster.ChangeAsync("endpoint health");
        await Task.WhenAll(
            from kind in (string[])["pods", "configmaps", "deployments"]
            from space in (string[])["default", "kube-system", "shop"]
            from number in Enumerable.Range(0, 5)
            select apiServer.PutAsync($"/registry/{kind}/{space}/web-{number}", new string('v', 16_000)));

        await ListPodsInLoopAsync(dashboard);
        await DeleteSecretAsync(deploy);
        await SlowDownFollowersAsync(apiServer);
        await FillDatabaseAsync(apiServer);
        await BrowseAsync($"heaviestCaller dashboard {Pods}", $"deleter deploy {Secret}", $"largestPrefix {Events}");
    }

    private async Task<EtcdClient> AddUserAsync(string name, ClusterMember member)
    {
        string profile = $"{_cluster.Folder}/{name}.profile";
        await _cluster.ChangeAsync($"user add {name} --no-password");
        await _cluster.ChangeAsync($"user grant-role {name} kubernetes");
        await _cluster.IssueAsync(name, profile);
        return new EtcdClient(SecretCluster.OptionsFor(profile) with { Endpoints = [member.Host.ClientUrl] });
    }

    private async Task ListPodsInLoopAsync(EtcdClient client)
    {
        await Parallel.ForAsync(0, 400, async (_, stop) => await client.GetPrefixAsync(Pods, stop));
        await AnswersAsync("top --window=10m", $"MOSTLY\ndashboard +127.*\\s+Range {Pods}\n");
    }

    private async Task DeleteSecretAsync(EtcdClient client)
    {
        const string Value = "the-password";
        long revision = await client.PutAsync(Secret, Value) + 1;
        await client.DeleteAsync(Secret);
        await AnswersAsync($"calls --key {Secret}", $" m3 +deploy +127.* DeleteRange +{revision} +OK +delete {Secret}\n");

        string log = "";
        await Eventually.HoldsAsync(() => (log = File.ReadAllText(AuditLog)).Contains("DeleteRange") && log.EndsWith('\n'));
        JsonNode line = JsonNode.Parse(log.Split('\n').Single(each => each.Contains("DeleteRange")))!;
        Assert.Equal(("deploy", Secret, revision), ($"{line["user"]}", $"{line["keys"]![0]!["key"]}", (long)line["revision"]!));
        Assert.DoesNotContain(Value, log);
        Assert.DoesNotContain(Convert.ToBase64String(Encoding.UTF8.GetBytes(Value)), log);
    }

    private async Task SlowDownFollowersAsync(EtcdClient client)
    {
        string statuses = await _cluster.Admin.UntilAsync(output => output.Contains(", true,"), "endpoint", "status");
        string leader = statuses.Split('\n').First(status => status.Contains(", true,"));
        ClusterMember[] followers = [.. _cluster.Members.Where(member => !leader.Contains($"{member.Host.Address}:"))];
        Assert.Equal(2, followers.Length);
        await using RunningProgram first = FailingProgram.DelaySyncs(followers[0].Program!, milliseconds: 400);
        await using RunningProgram second = FailingProgram.DelaySyncs(followers[1].Program!, milliseconds: 400);
        Task found = FindAsync();
        while (!found.IsCompleted)
        {
            await client.PutAsync(NodeLease, "renewed");
        }

        await found;

        async Task FindAsync()
        {
            await AnswersAsync("calls --slow", [$" apiserver .* Put( +[0-9.]+m?s){{4}} +OK +put {NodeLease}\n",
                .. followers.Select(member => $"The disk of {member.Name} is slow")]);
            await BrowseAsync($"slowDisks {NodeLease} {followers[0].Name} {followers[1].Name}");
        }
    }

    private async Task FillDatabaseAsync(EtcdClient client)
    {
        EtcdException refusal = await Assert.ThrowsAnyAsync<EtcdException>(async () =>
        {
            for (int number = 0; number < 500; number++)
            {
                await client.PutAsync($"{Events}build-{number}", new string('v', 200_000));
            }
        });
        Assert.Contains("database space exceeded", refusal.Message);
        await AnswersAsync("du", $" /registry/\n.* [89][0-9]% .* {Events}\n");
    }

    /// <summary>Polls, because a member records a call after its response, and needs several syncs to judge a disk.</summary>
    private async Task AnswersAsync(string command, params string[] patterns)
    {
        string answer = await Operator.UntilAsync(text => patterns.All(each => Regex.IsMatch(text, each)), command.Split(' '));
        TestContext.Current.TestOutputHelper?.WriteLine($"$ etcdctl {command}\n{answer}");
    }

    private Task BrowseAsync(params string[] scenarios) =>
        ConsoleBrowser.RunAsync(Operator.Endpoints, [$"operator {string.Join(' ', Operator.Options)}", .. scenarios]);
}
