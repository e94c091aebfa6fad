using System.Globalization;
using Grpc.Core;
using Quorate.Client.Simulation.Core;
using Quorate.Protocol;
using Quorate.Protocol.Verdicts;
using Quorate.Replication.Start.Joining;
using Quorate.Simulation.Cluster;
using Member = Quorate.Replication.Running.Member;

namespace Quorate.Client.Simulation.Joining;

/// <summary>
/// Simulates the calls that a process started with --join makes to the client ports of other members. A request can arrive after
/// its caller has given up or crashed, and a response can be delayed or lost.
/// </summary>
internal sealed class JoinNetwork(Site site, Machine own, Random random) : IJoinNetwork
{
    /// <summary>The longest delay of a message, in seconds. It is longer than any call timeout.</summary>
    public const double LongestDelay = 12;

    public const string Offer = "offer";

    private const string Describe = "describe";

    private static readonly TimeSpan s_timeout = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan s_changeTimeout = TimeSpan.FromSeconds(10);

    private readonly int _incarnation = own.Incarnation;

    public IReadOnlyCollection<ulong> CalledIds => own.CalledIds;

    private World World => site.World;

    public Task<IReadOnlyList<JoinEndpoint>> ResolveAsync(string url, CancellationToken cancellation) =>
        Task.FromResult<IReadOnlyList<JoinEndpoint>>(url == Site.CommonUrl
            ? [.. site.Hosts.Select(host => new JoinEndpoint(host.ClientUrl))]
            : [new JoinEndpoint(url)]);

    public bool IsOnOtherHost(JoinEndpoint endpoint) => endpoint.Url != own.ClientUrl;

    public Task CheckCredentialsAsync(JoinEndpoint endpoint, CancellationToken cancellation) =>
        throw new NotSupportedException("the simulated cluster has no authentication");

    public Task<MemberListing> ListAsync(JoinEndpoint endpoint, bool isLinearizable, TimeSpan timeout,
        CancellationToken cancellation) => CallAsync(endpoint, "list", timeout, async machine =>
    {
        Member member = machine.Member!;
        await (isLinearizable ? member.ReadBarrierAsync(CancellationToken.None) : default);
        return new MemberListing(endpoint, member.ClusterId, member.Id, member.Cluster.Sorted);
    });

    public Task ReadKeyAsync(JoinEndpoint endpoint, TimeSpan timeout, CancellationToken cancellation) =>
        ListAsync(endpoint, isLinearizable: true, timeout, cancellation);

    public Task AddLearnerAsync(JoinEndpoint endpoint, IReadOnlyList<string> peerUrls, CancellationToken cancellation) =>
        ChangeAsync(endpoint, "add", member => member.AddMemberAsync(peerUrls, isLearner: true, CancellationToken.None));

    public Task PromoteAsync(JoinEndpoint endpoint, ulong id, CancellationToken cancellation) =>
        ChangeAsync(endpoint, $"promote {id:x}", member => member.PromoteMemberAsync(id, null, CancellationToken.None));

    public Task UpdateAsync(JoinEndpoint endpoint, ulong id, IReadOnlyList<string> peerUrls, CancellationToken cancellation) =>
        ChangeAsync(endpoint, $"update {id:x}", member => member.UpdateMemberAsync(id, peerUrls, CancellationToken.None));

    public Task RemoveAsync(JoinEndpoint endpoint, ulong id, CancellationToken cancellation)
    {
        World.Expect(own.Id != id, "a member removes the id that is on its disk", own.Name);
        site.GivenUp.Add(id);
        return ChangeAsync(endpoint, $"remove {id:x}", member => member.RemoveMemberAsync(id, CancellationToken.None));
    }

    public Task<SpareOfferResponse> OfferAsync(JoinEndpoint endpoint, SpareOfferRequest offer, CancellationToken cancellation) =>
        CallAsync(endpoint, Offer, s_changeTimeout, machine => machine.Member!.OfferSpareAsync(offer));

    public Task<WaitingMember> DescribeAsync(JoinEndpoint endpoint, CancellationToken cancellation) =>
        CallAsync(endpoint, Describe, s_timeout, machine => Task.FromResult(machine.Joiner!.Founder.Describe()));

    private static EtcdException Unavailable(string reason) => new(StatusCode.Unavailable, reason);

    /// <summary>
    /// Returns the error with which a machine rejects a request, or null. The error is not thrown, because frequent exceptions
    /// would slow down the simulation.
    /// </summary>
    private static EtcdException? FindRefusal(Machine machine, string request) => (machine.Member, request) switch
    {
        ({ IsReady: true }, Describe) => Unavailable("it has data"),
        (_, Describe) => null,
        (not { IsReady: true }, _) => Unavailable("it serves no gRPC"),
        _ when machine.RefusesAsLearner => Unavailable(EtcdErrors.NotSupportedForLearner.Message),
        _ => null,
    };

    private Task<bool> ChangeAsync(JoinEndpoint endpoint, string request, Func<Member, Task> change) =>
        CallAsync(endpoint, request, s_changeTimeout, async machine =>
        {
            await change(machine.Member!);
            return true;
        });

    private Task<T> CallAsync<T>(JoinEndpoint endpoint, string request, TimeSpan timeout, Func<Machine, Task<T>> serve)
    {
        string port = endpoint.Url.Split(':')[^1];
        Machine callee = site.Etcd.Machines[int.Parse(port, CultureInfo.InvariantCulture) - Machine.FirstClientPort];
        (var result, int incarnation) = (new TaskCompletionSource<T>(), callee.Incarnation);
        World.Scheduler.After(timeout, () => Complete(() => result.TrySetException(Unavailable("no response"))));
        Carry(own, callee, Fault.LateRequests, () =>
        {
            site.Step(own, callee, request);
            if (!callee.IsUp || callee.Incarnation != incarnation)
            {
                Answer(() => result.TrySetException(Unavailable("no connection")));
            }
            else if (FindRefusal(callee, request) is { } refusal)
            {
                Answer(() => result.TrySetException(refusal));
            }
            else if (callee.Member is null)
            {
                Serve();
            }
            else
            {
                callee.Do(Serve);
            }
        });
        return result.Task;

        void Serve() => World.Begin(callee.Name, async () =>
        {
            try
            {
                T answer = await serve(callee);
                Trace(answer is SpareOfferResponse decision ? $"{decision.Outcome} {decision.Reason}" : "done");
                Answer(() => result.TrySetResult(answer));
            }
            catch (Exception error) when (error is EtcdException || callee.Incarnation != incarnation)
            {
                Trace(error.Message);
                Answer(() => result.TrySetException(error as EtcdException ?? Unavailable("connection reset")));
            }
        });

        void Answer(Action arrive)
        {
            if (!Hits(Fault.LostAnswers))
            {
                Carry(callee, own, Fault.LateAnswers, () =>
                {
                    site.Step(own, callee, request);
                    Complete(arrive);
                });
            }
        }

        void Trace(string outcome)
        {
            if (timeout == s_changeTimeout)
            {
                World.Write(own.Name, $"{request} at {callee.Number}: {outcome}");
            }
        }
    }

    /// <summary>Delivers a response, unless the process that sent the request has crashed or exited.</summary>
    private void Complete(Action action)
    {
        if (own.Incarnation == _incarnation)
        {
            action();
        }
    }

    private void Carry(Machine from, Machine to, Fault delay, Action arrive)
    {
        if (!to.IsGone && !site.Cluster.Network.IsCut(from.Number, to.Number))
        {
            World.Scheduler.After(Hits(delay) ? random.Seconds(0, random.Pick(0.3, 2, LongestDelay))
                : random.Seconds(0.0002, 0.003), arrive);
        }
    }

    private bool Hits(Fault fault) => World.HasFaults && site.Plan.Has(fault) && random.Chance(site.Plan.CallFaultRate);
}
