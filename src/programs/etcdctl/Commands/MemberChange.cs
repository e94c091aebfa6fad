using System.Diagnostics;
using Quorate.Client;
using Quorate.CommandLine;
using Quorate.Protocol;

namespace Quorate.Etcdctl.Commands;

/// <summary>
/// Requests a change of the membership. With --wait, it repeats the request while the cluster is not ready for it, so that a
/// script can make one change after another.
/// </summary>
internal static class MemberChange
{
    private static readonly TimeSpan s_pause = TimeSpan.FromMilliseconds(250);

    /// <summary>Refusals that change nothing, and end when members have started, connected or caught up.</summary>
    private static readonly EtcdErrorKind[] s_temporary =
        [EtcdErrorKind.UnhealthyCluster, EtcdErrorKind.NotEnoughStartedMembers, EtcdErrorKind.LearnerNotReady];

    public static FlagSet Flags(FlagSet flags) => flags.Add("wait", FlagSet.Kind.Duration, "0s",
        "How long to retry while the cluster rejects the change because members have not started, connected or caught up");

    public static async Task<T> RunAsync<T>(CtlContext context, Func<EtcdClient, Task<T>> change)
    {
        TimeSpan wait = context.Flags.Duration("wait");
        long start = Stopwatch.GetTimestamp();
        await using EtcdClient client = await context.ConnectAsync(wait: wait).ConfigureAwait(false);
        while (true)
        {
            bool isRequested = false;
            try
            {
                if (wait > TimeSpan.Zero)
                {
                    // A change that times out may still take effect, so wait for a leader with a read.
                    await ListAsync(client).ConfigureAwait(false);
                }

                isRequested = true;
                return await change(client).ConfigureAwait(false);
            }
            catch (EtcdException error) when (Stopwatch.GetElapsedTime(start) < wait
                && (isRequested ? s_temporary.Contains(error.Kind) : error.IsTransient))
            {
                await Task.Delay(s_pause).ConfigureAwait(false);
            }
        }
    }

    /// <summary>Returns the id of the learner with a name. A learner has no name until it has started.</summary>
    public static async Task<ulong> FindLearnerAsync(EtcdClient client, string name)
    {
        Member[] learners = [.. (await ListAsync(client).ConfigureAwait(false)).Members.Where(member => member.IsLearner)];
        Member[] named = [.. learners.Where(member => member.Name == name)];
        if (named.Length == 0 && learners.FirstOrDefault(member => member.Name.Length == 0) is { } unstarted)
        {
            throw new EtcdException(EtcdErrors.LearnerNotReady.Code, EtcdErrors.LearnerNotReady.Message)
            {
                Advice = $"no learner is named {name}, and learner {unstarted.ID:x} has not started: start it at "
                    + string.Join(',', unstarted.PeerURLs),
            };
        }

        return named is [Member only] ? only.ID
            : throw new CommandException(ExitCodes.Error, $"{named.Length} learners are named {name}: see `etcdctl member list`");
    }

    private static Task<MemberListResponse> ListAsync(EtcdClient client) => client.CallAsync((calls, options) =>
        new Cluster.ClusterClient(calls).MemberListAsync(new MemberListRequest { Linearizable = true }, options), isRead: true);
}
