using System.Diagnostics;
using Grpc.Core;
using Quorate.Client;
using Quorate.Client.Members;
using Quorate.CommandLine;
using Quorate.Protocol;
using Quorate.Protocol.Verdicts;
using Outcome = Quorate.Protocol.Verdicts.DrainResponse.Types.Outcome;

namespace Quorate.Etcdctl.Commands;

/// <summary>
/// Runs "member drain", which hands the vote of the named member to a spare, so that the member's host can be destroyed. It
/// repeats the request until the leader reports that the drain is done, and sends it to all voters, because any of them may be
/// the next leader.
/// </summary>
internal sealed class DrainRunner(EtcdClient client, string name) : IAsyncDisposable
{
    private static readonly TimeSpan s_pause = TimeSpan.FromMilliseconds(500);

    private DirectMemberCalls _direct = Connect(client, new CallableUrls(client.Connection));
    private MemberListResponse? _list;
    private IEnumerable<string> _spareUrls = [];
    private bool _wasKnown;

    private bool IsListedAsLearner => _list!.Members.Any(member => member.IsLearner && member.Name == name);

    /// <summary>
    /// Returns when the drain is done. Throws if the timeout for the whole drain passes first, and at once for a replica. The
    /// leader does not remove one, because a drain at shutdown also runs at each reboot.
    /// </summary>
    /// <param name="wait">How long to keep trying while no leader reports that the drain is making progress.</param>
    public async Task RunAsync(TimeSpan wait, TimeSpan timeout)
    {
        long begun = Stopwatch.GetTimestamp();
        await WaitUntilSeatlessAsync(begun, wait, timeout).ConfigureAwait(false);
        if (IsListedAsLearner)
        {
            // The list is older than the leader's response, so a learner that is no replica may have been removed in between.
            await WaitUntilSeatlessAsync(begun, wait, timeout).ConfigureAwait(false);
        }

        if (IsListedAsLearner)
        {
            throw new CommandException(ExitCodes.Error, $"{name} is a replica, which has no seat, and stays a member. Its host "
                + $"may reboot. Before you destroy it, run `{ShellCommandText.Format(["etcdctl", "member", "remove", name])}`");
        }
    }

    public ValueTask DisposeAsync() => _direct.DisposeAsync();

    private async Task WaitUntilSeatlessAsync(long begun, TimeSpan wait, TimeSpan timeout)
    {
        long moved = Stopwatch.GetTimestamp();
        string? shown = null;
        while (await AskAsync(_direct).ConfigureAwait(false) is { Outcome: not Outcome.Done } state)
        {
            moved = state.Outcome == Outcome.Moving ? Stopwatch.GetTimestamp() : moved;
            if ((state.Outcome != Outcome.Moving && Stopwatch.GetElapsedTime(moved) >= wait)
                || Stopwatch.GetElapsedTime(begun) >= timeout)
            {
                throw new CommandException(ExitCodes.Error, $"{name} is not drained, so do not destroy it: {state.Reason}");
            }

            if (state.Reason != shown)
            {
                await Console.Error.WriteLineAsync($"Waiting: {shown = state.Reason}").ConfigureAwait(false);
            }

            if (state.Outcome == Outcome.NotLeader)
            {
                // The leader was not among the members that answered. Reconnect, because behind a load balancer only a new
                // connection can lead to another member.
                await Interlocked.Exchange(ref _direct, Connect(client, _direct.Urls)).DisposeAsync().ConfigureAwait(false);
            }

            await Task.Delay(s_pause).ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Creates connections that log in at each member. A spare that has replaced a voter starts from a snapshot, so it does not
    /// know the tokens that were issued before.
    /// </summary>
    private static DirectMemberCalls Connect(EtcdClient client, CallableUrls urls) =>
        new(client.Connection) { LogsIn = true, Urls = urls };

    /// <summary>
    /// Returns the result of the first call to succeed. If all calls fail, it throws the error of <c>calls[0]</c>.
    /// </summary>
    private static async Task<T> FirstAsync<T>(Task<T>[] calls)
    {
        await foreach (Task<T> call in Task.WhenEach(calls).ConfigureAwait(false))
        {
            if (call.IsCompletedSuccessfully)
            {
                return await call.ConfigureAwait(false);
            }
        }

        return await calls[0].ConfigureAwait(false);
    }

    /// <summary>
    /// Returns the URLs to call: those of the voters, the client's endpoints unless they come from DNS discovery, and null for
    /// the client's own connection. The endpoints alone are not enough, because they may lead only to the host that is being
    /// drained. The voters' URLs alone are not enough either, because the voters may be reachable only through a load balancer.
    /// </summary>
    private string?[] Urls() => [null, .. (_list?.Members ?? []).Where(member => !member.IsLearner)
        .SelectMany(voter => DialableUrls.Of(voter.ClientURLs, voter.PeerURLs)).Where(url => !DialableUrls.HasPlaceholder(url))
        .Union(client.Options.DiscoveryDomain is null ? client.Connection.Endpoints.GivenOrMovedTo : [])];

    private async Task<DrainResponse> AskAsync(DirectMemberCalls direct)
    {
        try
        {
            // The spares are asked too, because since the last request one of them may have replaced the only voter.
            _list = await FirstAsync([.. Urls().Union(_spareUrls).Select(url => ListAsync(direct, url))]).ConfigureAwait(false);
        }
        catch (EtcdException error) when (error.Code is not (StatusCode.PermissionDenied or StatusCode.InvalidArgument))
        {
            return new DrainResponse { Reason = $"no member responds: {error.Message}" };
        }

        var request = new DrainRequest { Name = name, ClusterId = _list.Header.ClusterId, WasKnown = _wasKnown };
        direct.Urls.Learn(_list);
        string reason = "no leader responds" + _list.Members.Where(member => !member.IsLearner)
            .Select(voter => direct.Urls.ExplainRefusal([.. DialableUrls.Of(voter.ClientURLs, voter.PeerURLs)]) is { } refusal
                ? $"; {voter.Name} was not asked: {refusal}" : null).FirstOrDefault(text => text is not null);
        Task<DrainResponse>[] asked = [.. Urls().Select(url => direct.CallAsync(url,
            (calls, options) => new Contacts.ContactsClient(calls).DrainAsync(request, options), CancellationToken.None))];
        await foreach (Task<DrainResponse> call in Task.WhenEach(asked).ConfigureAwait(false))
        {
            try
            {
                DrainResponse response = await call.ConfigureAwait(false);
                _wasKnown |= response.IsKnown;
                if (response.Outcome != Outcome.NotLeader)
                {
                    _spareUrls = response.SpareUrls;
                    return response;
                }
            }
            catch (EtcdException error) when (error.Code != StatusCode.PermissionDenied)
            {
                reason = error.Code switch
                {
                    StatusCode.Unimplemented => "the leader seems to run Go etcd; move the leadership, "
                        + "or use `etcdctl member replace`",
                    StatusCode.Unauthenticated or StatusCode.InvalidArgument => error.Message,
                    _ => reason,
                };
            }
        }

        return new DrainResponse { Reason = reason };
    }

    private async Task<MemberListResponse> ListAsync(DirectMemberCalls direct, string? url)
    {
        var request = new MemberListRequest { Linearizable = true };
        MemberListResponse list = await direct.CallAsync(url,
            (calls, options) => new Cluster.ClusterClient(calls).MemberListAsync(request, options), CancellationToken.None)
            .ConfigureAwait(false);
        return list.Header is { } header && header.ClusterId == (_list ?? list).Header.ClusterId ? list
            : throw EtcdErrors.ClusterIdMismatch;
    }
}
