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
/// Runs "member drain", which prepares a member's host for being shut down. It repeats the request until the leader reports that
/// the drain is done, and sends it to all voters, because any of them may be the next leader.
/// </summary>
internal sealed class DrainRunner(EtcdClient client, string name) : IAsyncDisposable
{
    private static readonly TimeSpan s_pause = TimeSpan.FromMilliseconds(500);

    private DirectMemberCalls _direct = Connect(client);
    private MemberListResponse? _list;
    private IEnumerable<string> _spareUrls = [];
    private bool _wasKnown;

    /// <param name="wait">The longest time without progress.</param>
    public async Task RunAsync(TimeSpan wait, TimeSpan timeout)
    {
        long begun = Stopwatch.GetTimestamp(), moved = begun;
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
                // Behind a load balancer, only a new connection leads to another member.
                await Interlocked.Exchange(ref _direct, Connect(client)).DisposeAsync().ConfigureAwait(false);
            }

            await Task.Delay(s_pause).ConfigureAwait(false);
        }
    }

    public ValueTask DisposeAsync() => _direct.DisposeAsync();

    /// <summary>
    /// Creates connections that log in at each member. A spare that has replaced a voter starts from a snapshot, so it does not
    /// know the tokens that were issued before.
    /// </summary>
    private static DirectMemberCalls Connect(EtcdClient client) => new(client.Connection) { LogsIn = true };

    /// <summary>Returns the first result. If all calls fail, it throws the error of the first one.</summary>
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
    /// Returns the URLs to call, where null stands for the client's own connection. The endpoints alone are not enough, because
    /// they may lead only to the host that leaves. Nor are the voters' URLs, which a load balancer may hide.
    /// </summary>
    private string?[] Urls() => [null, .. (_list?.Members ?? []).Where(member => !member.IsLearner)
        .SelectMany(voter => DialableUrls.Of(voter.ClientURLs, voter.PeerURLs))
        .Union(client.Options.DiscoveryDomain is null ? client.Options.Endpoints : [])];

    private async Task<DrainResponse> AskAsync(DirectMemberCalls direct)
    {
        try
        {
            // Since the last round, a spare may have replaced the only voter.
            _list = await FirstAsync([.. Urls().Union(_spareUrls).Select(url => ListAsync(direct, url))]).ConfigureAwait(false);
        }
        catch (EtcdException error) when (error.Code is not (StatusCode.PermissionDenied or StatusCode.InvalidArgument))
        {
            return new DrainResponse { Reason = $"no member responds: {error.Message}" };
        }

        var request = new DrainRequest { Name = name, ClusterId = _list.Header.ClusterId, WasKnown = _wasKnown };
        string reason = "no leader responds";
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
                    StatusCode.Unimplemented => "the leader seems to run Go etcd or Quorate before 0.6.0; move the leadership, "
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
