using System.Text;
using System.Text.Json;
using System.Text.RegularExpressions;
using Grpc.Core;
using Quorate.EndToEnd.Tests.Differential;
using Quorate.EndToEnd.Tests.Processes;
using Quorate.Protocol;
using Quorate.Protocol.Authentication;
using Quorate.Storage.Schema;

namespace Quorate.EndToEnd.Tests.Mixed;

/// <summary>
/// Sends random requests to a cluster of one Go etcd member and one Quorate member, which take turns as leader. Afterwards,
/// compares the database buckets of the two members.
/// </summary>
internal sealed partial class SameLog(GoEtcd go, ITestOutputHelper output)
{
    private const int RequestsOfLeader = 100;

    /// <summary>The most recent requests and responses, for failure messages.</summary>
    private readonly Queue<string> _recent = [];

    /// <summary>
    /// Whether the test must wait for both members to apply an auth change before it sends the next request. Old etcd patch
    /// releases check permissions differently from Quorate when they apply an entry. In a cluster with such a release, Quorate
    /// therefore checks permissions before it proposes a request. That check needs all earlier auth changes to be applied.
    /// </summary>
    private bool NeedsWaits => !go.JudgesTransactions;

    /// <summary>Sends the requests that a seed generates, and asserts that both members have the same buckets.</summary>
    /// <param name="cluster">The Go etcd member and the Quorate member, in this order.</param>
    public async Task AssertAsync(TestCluster cluster, int seed, int requests)
    {
        var counts = new SortedDictionary<string, (int Done, int Refused)>();
        await AskAsync(cluster, seed, requests, counts);
        await DisableAuthAsync(cluster);
        await EndAsync(cluster.Members[1]);

        BucketContents[] contents = [];
        await Eventually.HoldsAsync(async () =>
            {
                contents = await Task.WhenAll(cluster.Members.Select(BucketContents.OfAsync));
                return contents[0].Index == contents[1].Index
                    && contents.All(each => each.Compactions.Scheduled == each.Compactions.Finished);
            },
            () => $"the members are at {contents[0].Index} and {contents[1].Index}");
        output.WriteLine($"etcd {go.Version}, seed {seed}: {counts.Values.Sum(count => count.Done)} requests done, "
            + $"{counts.Values.Sum(count => count.Refused)} refused; "
            + string.Join(", ", counts.Select(count => $"{count.Key} {count.Value.Done}+{count.Value.Refused}")));
        string differences = Compare(contents[0], contents[1]);
        Assert.True(differences.Length == 0, $"seed {seed}, Go's and ours:{differences}");
    }

    private async Task AskAsync(TestCluster cluster, int seed, int requests,
        SortedDictionary<string, (int Done, int Refused)> counts)
    {
        var random = new Random(seed);
        var steps = new RandomSteps(seed, go, asksOurs: true);
        Side[] sides = [.. cluster.Members.Select(member => new Side(member))];
        var members = new RandomMembers(random);
        int number = 0;
        foreach (Step next in steps.Make().Where(IsLogged).Take(requests))
        {
            if (number % RequestsOfLeader == 0 && !steps.State.IsAuthOn && !steps.State.IsAlarmed)
            {
                await MixedClusters.MoveLeaderAsync(cluster, cluster.Members[number / RequestsOfLeader % 2]);
            }

            if (random.Next(50) == 0)
            {
                Step ofMembers = members.Next();
                output.WriteLine($"{ofMembers.Request}: {await AskAsync(ofMembers, sides, random, counts)}");
            }

            await AskAsync(next, sides, random, counts);
            if (++number % 10 == 0)
            {
                steps.State.Revision = Math.Max(steps.State.Revision, await RevisionAsync(sides));
            }
        }

        Array.ForEach(sides, side => side.Dispose());
    }

    private async Task<string> AskAsync(Step step, Side[] sides, Random random,
        SortedDictionary<string, (int Done, int Refused)> counts)
    {
        Side side = IsOnlyForQuorate(step) ? sides[1] : sides[random.Next(sides.Length)];
        string kind = Kind().Match(step.Request).Groups[1].Value;
        bool isOfAuth = kind.StartsWith("Auth", StringComparison.Ordinal);
        Task<string> asking = step.RunAsync(side);
        if (isOfAuth && !NeedsWaits)
        {
            await Task.WhenAll(sides.Select(each => RacingRequest(random).RunAsync(each)));
        }

        string answer = await asking;
        if (kind == "log")
        {
            // Log in on the other member too, because the test has a separate client, with its own auth tokens, for each member.
            await step.RunAsync(sides[sides[0] == side ? 1 : 0]);
        }

        _recent.Enqueue($"{side.Member.Name} {step.Request}: {answer}");
        if (_recent.Count > 30)
        {
            _recent.Dequeue();
        }

        bool isRefused = answer.StartsWith("error", StringComparison.Ordinal) && !KnownDifferences.ReportsKeptRight(answer);
        if (!isRefused && isOfAuth)
        {
            if (kind is nameof(AuthEnableRequest) or nameof(AuthDisableRequest))
            {
                // Discard all auth tokens, or the test could not clear alarms: etcd 3.4 rejects old tokens even after auth is
                // disabled. Alarms must be cleared, because etcd 3.4 skips permission checks while an alarm is active.
                Array.ForEach(sides, each => each.LogOut());
            }

            await Task.WhenAll(NeedsWaits ? sides.Select(CatchUpAsync) : []);
        }

        (int done, int refused) = counts.GetValueOrDefault(kind);
        counts[kind] = isRefused ? (done, refused + 1) : (done + 1, refused);
        return answer;
    }

    /// <summary>Returns a random put or lease revocation, to be sent concurrently with an auth change.</summary>
    private static Step RacingRequest(Random random)
    {
        string? user = random.GetItems<string?>([null, "root", "u1", "u2"], 1)[0];
        long lease = new State().Lease(random);
        return random.Next(3) == 0
            ? Step.Of(user, new LeaseRevokeRequest { ID = lease },
                (side, request, options) => side.Calls.Leases.LeaseRevokeAsync(request, options))
            : Step.Of(user, new PutRequest { Key = Google.Protobuf.ByteString.CopyFromUtf8("c"), Lease = random.Next(2) * lease },
                (side, request, options) => side.Calls.Kv.PutAsync(request, options));
    }

    /// <summary>Whether the request goes through the Raft log.</summary>
    private static bool IsLogged(Step step) => !NotLogged().IsMatch(step.Request);

    /// <summary>
    /// Whether to send a request only to a Quorate member, which rejects it without proposing it. Go etcd would propose it, and
    /// the members would then diverge, even in a pure Go etcd cluster (spec 04 §7.6).
    /// </summary>
    private bool IsOnlyForQuorate(Step step) => step.IsOnlyForQuorate
        || (!go.KeepsLearners && Has(step, nameof(MemberUpdateRequest)))
        || (!go.RefusesOddGrants && Has(step, "GrantPermission"))
        || (!go.ChecksRevisionsEverywhere && Has(step, nameof(TxnRequest)) && Has(step, "\"revision\""));

    private static bool Has(Step step, string word) => step.Request.Contains(word, StringComparison.Ordinal);

    /// <summary>
    /// Waits until the member has applied all earlier Raft entries, by sending it a proposal. Any response, even an error, proves
    /// that the member has caught up.
    /// </summary>
    private static async Task CatchUpAsync(Side side)
    {
        try
        {
            await side.Calls.Kv.TxnAsync(new TxnRequest(), side.As(null));
        }
        catch (RpcException error) when (error.StatusCode is StatusCode.InvalidArgument)
        {
            // This error is expected while auth is enabled, because the request has no token.
        }
    }

    /// <summary>Waits until both members have the same revision, and returns it. Times out if they have diverged.</summary>
    private async Task<long> RevisionAsync(Side[] sides)
    {
        long[] revisions = [];
        await Eventually.HoldsAsync(async () =>
            {
                revisions = await Task.WhenAll(sides.Select(RevisionAsync));
                return revisions[0] == revisions[1];
            },
            () => $"the members are at revisions {revisions[0]} and {revisions[1]} after {string.Join('\n', _recent)}");
        return revisions[0];
    }

    private async Task<long> RevisionAsync(Side side)
    {
        try
        {
            return (await side.Calls.Kv.TxnAsync(new TxnRequest(), side.As(null))).Header.Revision;
        }
        catch (RpcException error) when (side.Member.Program is { HasExited: true } ended)
        {
            throw new InvalidOperationException(
                $"{side.Member.Name} has ended after {string.Join('\n', _recent)}\n{ended.Ending}",
                error);
        }
    }

    private static async Task DisableAuthAsync(TestCluster cluster)
    {
        using var side = new Side(cluster.Members[1]);
        try
        {
            await side.LogInAsync("root", RandomUsers.RootPassword);
            await side.Calls.Auth.AuthDisableAsync(new AuthDisableRequest(), side.As("root"));
        }
        catch (RpcException error)
        {
            Assert.Contains("authentication is not enabled", error.Status.Detail, StringComparison.Ordinal);
        }
    }

    /// <summary>
    /// Clears all alarms and makes a final write, because etcd 3.4 persists its applied index only with a write.
    /// </summary>
    private static async Task EndAsync(ClusterMember member)
    {
        using var connection = new Connection(member);
        foreach (AlarmMember alarm in (await connection.Maintenance.AlarmAsync(new AlarmRequest(),
            deadline: Connection.Within(30))).Alarms)
        {
            await connection.Maintenance.AlarmAsync(
                new AlarmRequest
                {
                    Action = AlarmRequest.Types.AlarmAction.Deactivate,
                    MemberID = alarm.MemberID,
                    Alarm = alarm.Alarm
                },
                deadline: Connection.Within(30));
        }

        // Wait for leases with a short TTL to expire, so that none expires after the test's final write.
        await Eventually.HoldsAsync(async () =>
            {
                foreach (LeaseStatus lease in (await connection.Leases.LeaseLeasesAsync(new LeaseLeasesRequest(),
                    deadline: Connection.Within(30))).Leases)
                {
                    if ((await connection.Leases.LeaseTimeToLiveAsync(new LeaseTimeToLiveRequest { ID = lease.ID },
                        deadline: Connection.Within(30)))
                        .GrantedTTL is > 0 and < 100)
                    {
                        return false;
                    }
                }

                return true;
            },
            () => "leases do not run out");
        await connection.Kv.PutAsync(new PutRequest { Key = Google.Protobuf.ByteString.CopyFromUtf8("end") },
            deadline: Connection.Within(30));
    }

    private string Compare(BucketContents gos, BucketContents ours)
    {
        var text = new StringBuilder();
        foreach (byte[] bucket in Buckets.All.Where(bucket => bucket != Buckets.Meta && bucket != Buckets.Cluster))
        {
            Dictionary<string, string> left = gos[bucket], right = ours[bucket];
            if (bucket == Buckets.Members)
            {
                (left, right) = (Members(left), Members(right));
            }
            else if (bucket == Buckets.AuthUsers && !go.ReplicatesPasswordHashes)
            {
                (left, right) = (Users(left), Users(right));
            }
            else if (bucket == Buckets.Key && !go.KeepsLastTombstone)
            {
                string last = $"{ours.Compactions.Finished?[..16]}5F";
                right = right.Where(pair =>
                    !(pair.Key.StartsWith(last, StringComparison.Ordinal) && pair.Key.EndsWith("74", StringComparison.Ordinal)))
                    .ToDictionary();
            }

            string[] different = [.. left.Keys.Union(right.Keys).Order()
                .Where(key => left.GetValueOrDefault(key) != right.GetValueOrDefault(key))];
            if (different.Length > 0)
            {
                text.Append($"\n{Encoding.ASCII.GetString(bucket)}: {different.Length} of {left.Count} differ");
                text.AppendJoin("", different.Take(5)
                    .Select(key =>
                        $"\n  {key}: {left.GetValueOrDefault(key) ?? "none"} and {right.GetValueOrDefault(key) ?? "none"}"));
            }
        }

        return text.ToString();
    }

    /// <summary>
    /// Reduces each record of the "members" bucket to the ID, peer URLs and learner flag. Names and client URLs are left out,
    /// because etcd 3.5 and older do not update them in the database when a member starts.
    /// </summary>
    private Dictionary<string, string> Members(Dictionary<string, string> bucket) =>
        bucket.ToDictionary(pair => pair.Key, pair =>
    {
        using JsonDocument document = JsonDocument.Parse(Convert.FromHexString(pair.Value));
        JsonElement root = document.RootElement;
        string urls = go.StoresMemberUpdates ? $"{root.GetProperty("peerURLs")}" : "";
        return $"{root.GetProperty("id")} {urls} {(root.TryGetProperty("isLearner", out JsonElement learner) ? learner : "")}";
    });

    private static Dictionary<string, string> Users(Dictionary<string, string> bucket) =>
        bucket.ToDictionary(pair => pair.Key, pair =>
    {
        User user = User.Parser.ParseFrom(Convert.FromHexString(pair.Value));
        return $"{user.Name.ToStringUtf8()} {user.Roles} {user.Options} {user.Password.Length}";
    });

    [GeneratedRegex("^(hash|status|[^ ]*: (watches|DefragmentRequest|RangeRequest))")]
    private static partial Regex NotLogged();

    [GeneratedRegex("^(?:[^ ]*: )?([^ ]+)")]
    private static partial Regex Kind();
}
