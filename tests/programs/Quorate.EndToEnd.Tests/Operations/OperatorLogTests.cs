using System.Text.Json;
using Google.Protobuf;
using Quorate.EndToEnd.Tests.Processes;
using Quorate.Protocol;

namespace Quorate.EndToEnd.Tests.Operations;

/// <summary>
/// Checks the log messages that operators and their tools rely on, and the order of their fields (spec 06 §13).
/// </summary>
public sealed class OperatorLogTests
{
    private const string Size = "current-db-size-bytes,current-db-size,current-db-size-in-use-bytes,current-db-size-in-use";

    private static readonly (string Message, string Fields)[] s_expected =
    [
        ("added member", "cluster-id,local-member-id,added-peer-id,added-peer-peer-urls,added-peer-is-learner"),
        ("added remote peer", "local-member-id,remote-peer-id,remote-peer-urls"),
        ("peer became active", "peer-id"),
        ("established TCP streaming connection with remote peer", "stream-writer-type,local-member-id,remote-peer-id"),
        ("established TCP streaming connection with remote peer", "stream-reader-type,local-member-id,remote-peer-id"),
        ("lost TCP streaming connection with remote peer", "stream-reader-type,local-member-id,remote-peer-id,error"),
        ("peer became inactive (message send to peer failed)", "peer-id,error"),
        ("triggering snapshot",
            "local-member-id,local-member-applied-index,local-member-snapshot-index,local-member-snapshot-count,snapshot-forced"),
        ("saved snapshot to disk", "snapshot-index"),
        ("sending database snapshot", "snapshot-index,remote-peer-id,bytes,size"),
        ("sent database snapshot", "snapshot-index,remote-peer-id,bytes,size"),
        ("receiving database snapshot", "local-member-id,remote-snapshot-sender-id,incoming-snapshot-index"),
        ("received and saved database snapshot",
            "local-member-id,remote-snapshot-sender-id,incoming-snapshot-index,download-took"),
        ("applied snapshot",
            "current-snapshot-index,current-applied-index,incoming-leader-snapshot-index,incoming-leader-snapshot-term"),
        ("restarting local member", "cluster-id,local-member-id,commit-index"),
        ("recovered/added member from store",
            "cluster-id,local-member-id,recovered-remote-peer-id,recovered-remote-peer-urls,recovered-remote-peer-is-learner"),
        ("finished scheduled compaction", $"compact-revision,took,number-of-keys-compacted,hash,{Size}"),
        ("starting defragment", ""),
        ("defragmenting", $"path,{Size}"),
        ("finished defragment", ""),
        ("sending database snapshot to client", "total-bytes,size,storage-version"),
        ("successfully sent database snapshot to client", "total-bytes,size,storage-version,took"),
        ("rejecting promote learner: learner is not ready", "ready-percent-threshold,error,remedy"),
        ("applied a configuration change through raft", "local-member-id,raft-conf-change,raft-conf-change-node-id"),
        ("removed remote peer", "local-member-id,removed-remote-peer-id"),
        ("enabled authentication", ""),
        ("disabled authentication", ""),
        ("/health error", "output,status-code"),
        ("started to purge file", "dir,suffix,max,interval"),
    ];

    [Fact]
    public async Task The_server_logs_the_expected_messages_and_fields_for_operations_such_as_compaction_or_member_removal()
    {
        await using TestCluster cluster = await TestCluster.StartAsync([Programs.Etcd, Programs.Etcd, Programs.Etcd],
            "--snapshot-count=50", "--snapshot-catchup-entries=1");
        ClusterMember leader = await cluster.LeaderAsync();
        ClusterMember[] followers = [.. cluster.Members.Where(member => member != leader)];
        Ctl ctl = Ctl.To(leader) with { Options = ["--command-timeout=30s", "--dial-timeout=30s"] };

        // A follower that misses a few hundred entries needs a snapshot, because the log is compacted by then.
        await followers[0].KillAsync();
        string before = followers[0].Program!.Output;
        using (var connection = new Connection(leader))
        {
            for (int index = 0; index < 300; index++)
            {
                await connection.Kv.PutAsync(new PutRequest
                {
                    Key = ByteString.CopyFromUtf8($"k{index % 5}"),
                    Value = ByteString.CopyFromUtf8("v")
                });
            }
        }

        await Eventually.HoldsAsync(() => leader.Program!.Output.Contains("saved snapshot to disk", StringComparison.Ordinal));
        followers[0].Restart();
        await cluster.HealthyAsync();
        await ctl.RunAsync("compact", "20", "--physical");
        await ctl.RunAsync("defrag");
        await ctl.RunAsync("snapshot", "save", Path.Combine(leader.DataDirectory, "copy.db"));
        await ctl.UntilAsync(_ => true, "member", "add", "n4", "--learner", "--peer-urls=http://127.0.0.1:1");
        string learner = (await ctl.RunAsync("member", "list")).Split('\n')
            .Single(line => line.Contains("unstarted", StringComparison.Ordinal)).Split(',')[0];
        Assert.Equal(1, (await ctl.TryAsync("member", "promote", learner)).ExitCode);
        await ctl.RunAsync("member", "remove", learner);
        await ctl.RunAsync("user", "add", "root:p");
        await ctl.RunAsync("auth", "enable");
        await (ctl with { Options = [.. ctl.Options, "--user=root:p"] }).RunAsync("auth", "disable");
        await Task.WhenAll(followers.Select(member => member.KillAsync()));
        using var http = new HttpClient();
        await Eventually.HoldsAsync(async () =>
            {
                using HttpResponseMessage response = await http.GetAsync($"{leader.Host.ClientUrl}/health");
                return !response.IsSuccessStatusCode;
            }, () => "it is healthy alone");

        HashSet<(string Message, string Fields)> logged = [];
        await Eventually.HoldsAsync(() =>
            {
                logged = [.. cluster.Members.Select(member => member.Program!.Output).Append(before).SelectMany(Lines)];
                return Task.FromResult(s_expected.All(logged.Contains));
            },
            () => string.Join('\n', s_expected.Except(logged).Select(line =>
                $"missing: {line}; there is: {string.Join(" | ", logged.Where(other => other.Message == line.Message))}")));
    }

    private static IEnumerable<(string Message, string Fields)> Lines(string log)
    {
        foreach (string line in log.Split('\n').Where(line => line.StartsWith('{') && line.EndsWith('}')))
        {
            using JsonDocument document = JsonDocument.Parse(line);
            string[] names = [.. document.RootElement.EnumerateObject().Select(field => field.Name)];
            yield return (document.RootElement.GetProperty("msg").GetString()!,
                string.Join(',', names.Except(["level", "ts", "logger", "caller", "msg"])));
        }
    }
}
