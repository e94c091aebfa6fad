using Grpc.Core;
using Quorate.Protocol;
using Quorate.Protocol.Verdicts;
using Quorate.Replication.Start;
using Quorate.Replication.Start.Joining;
using Quorate.Server.Replication;
using Member = Quorate.Replication.Running.Member;

namespace Quorate.Replication.Tests.Start.Joining;

/// <summary>Starts machines of a virtual cluster with --join, and delivers their requests to other members.</summary>
internal sealed class JoiningCluster(VirtualCluster cluster)
{
    private readonly Dictionary<VirtualMember, Joiner> _joiners = [];
    private int _starts;

    public VirtualCluster Virtual => cluster;

    /// <summary>The membership changes that were requested, such as "add" or "remove", whether or not they were made.</summary>
    public List<string> Requests { get; } = [];

    /// <summary>Maps a URL with a host name to the machines that this name resolves to.</summary>
    public Dictionary<string, VirtualMember[]> Names { get; } = [];

    /// <summary>Whether the endpoints of <see cref="Names"/> keep the name as their URL, and differ by their address.</summary>
    public bool KeepsNames { get; set; }

    /// <summary>Maps the URL of a load balancer to the machine to which it now leads.</summary>
    public Dictionary<string, VirtualMember> Balancers { get; } = [];

    /// <summary>Whether all client ports refuse the certificate with which a member asks for their lists.</summary>
    public bool RefusesCertificates { get; set; }

    /// <summary>Whether members ignore that a list is to be linearizable, as etcd 3.4 does.</summary>
    public bool ListsWithoutQuorum { get; set; }

    /// <summary>The machines to which <see cref="Balancers"/> lead their next requests instead, one each.</summary>
    public Queue<VirtualMember> Detours { get; } = [];

    /// <summary>The machines that fail their next linearizable read, as Go etcd does when it gets a new leader.</summary>
    public HashSet<VirtualMember> InterruptedReads { get; } = [];

    /// <summary>Whether membership changes take effect but their responses are lost.</summary>
    public bool LosesAnswers { get; set; }

    /// <summary>Whether client ports list no members, as without a login.</summary>
    public bool HidesLists { get; set; }

    /// <summary>
    /// A machine that waits to join a cluster can be asked for its status. Such status requests block until this task completes.
    /// </summary>
    public Task Delivery { get; set; } = Task.CompletedTask;

    /// <summary>How often the members were listed.</summary>
    public int Listings { get; set; }

    public Joiner this[VirtualMember machine] => _joiners[machine];

    /// <param name="settings">Null to use the first three machines as the --join URLs.</param>
    public Task<Member> Start(VirtualMember machine, JoinSettings? settings = null, MemberRunner? runner = null)
    {
        machine.Listens = true;
        runner ??= new MemberRunner(cluster.Time);
        settings ??= new JoinSettings([.. cluster.Machines.Take(3).Select(each => each.ClientUrl)]);
        var options = machine.Options(joins: false) with { Random = new Random(++_starts) };
        Joiner joiner = _joiners[machine] =
            new Joiner(settings, options, new Network(this, machine, options.PeerUrls), machine) { SpentId = runner.SpentId };
        return runner.StartMemberAsync(options, machine, joiner, checkPeerUrls: null, machine.Attach, CancellationToken.None);
    }

    /// <summary>Runs a machine as the program does, which may start its member several times.</summary>
    public Task<RunOutcome> Run(VirtualMember machine, JoinSettings? settings = null)
    {
        var runner = new MemberRunner(cluster.Time);
        return runner.RunAsync(() => Start(machine, settings, runner), async () =>
        {
            while (!machine.Running.Stopped.IsCompleted)
            {
                await cluster.Time.PauseAsync(TimeSpan.FromMilliseconds(100), CancellationToken.None).ConfigureAwait(false);
            }

            machine.Forget();
            return true;
        }, CancellationToken.None);
    }

    /// <summary>Starts a machine with --join, and waits until joining has finished.</summary>
    public void Join(VirtualMember machine, JoinSettings? settings = null) => Finish(machine, Start(machine, settings));

    public void Finish(VirtualMember machine, Task<Member> start)
    {
        cluster.Wait(start);
        cluster.Wait(_joiners[machine].Settled);
    }

    /// <summary>Starts machines with etcd's flags, and waits until they have agreed on a version.</summary>
    public void Bootstrap(List<VirtualMember> machines)
    {
        machines.ForEach(machine => machine.Start());
        cluster.Until(() => machines.TrueForAll(machine => machine.Running is { IsReady: true, Cluster.Version: not null }));
    }

    public void AssertRefused(VirtualMember machine)
    {
        BootstrapException refusal = Assert.Throws<BootstrapException>(() => cluster.Wait(Start(machine)));
        Assert.StartsWith("there are two clusters", refusal.Message, StringComparison.Ordinal);
    }

    public Task<int> Found(VirtualMember machine, int size = 0) =>
        _joiners[machine].Founder.FoundAsync(_joiners[machine].Founder.Describe().Run, size);

    private static EtcdException Unreachable() => new(StatusCode.Unavailable, "no response");

    private sealed class Network(JoiningCluster all, VirtualMember own, IReadOnlyList<string> ownUrls) : IJoinNetwork
    {
        public IReadOnlyCollection<ulong> CalledIds =>
        [
            .. all.Virtual.RunningMachines.Where(machine => machine.IsConnected && ownUrls.Contains(own.PeerUrl))
                .SelectMany(machine => machine.Running.Cluster.Sorted)
                .Where(member => member.PeerUrls.Contains(own.PeerUrl)).Select(member => member.Id),
        ];

        public Task<IReadOnlyList<JoinEndpoint>> ResolveAsync(string url, CancellationToken cancellation) =>
            Task.FromResult<IReadOnlyList<JoinEndpoint>>(all.Names.TryGetValue(url, out VirtualMember[]? machines)
                ? [.. machines.Select(machine => EndpointOf(machine, url))]
                : [new JoinEndpoint(url)]);

        public bool IsOnOtherHost(JoinEndpoint endpoint) => endpoint.Url != own.ClientUrl;

        /// <summary>These members have no credentials.</summary>
        public Task CheckCredentialsAsync(JoinEndpoint endpoint, CancellationToken cancellation) =>
            Task.FromException(new JoinFlagException("user name is empty", "give --join-user"));

        public Task<MemberListing> ListAsync(JoinEndpoint endpoint, bool isLinearizable, TimeSpan timeout,
            CancellationToken cancellation) => ReadAsync(endpoint, isLinearizable && !all.ListsWithoutQuorum, cancellation);

        public async Task ReadKeyAsync(JoinEndpoint endpoint, TimeSpan timeout, CancellationToken cancellation)
        {
            using var limit = new CancellationTokenSource(timeout, all.Virtual.Time);
            try
            {
                await ReadAsync(endpoint, isLinearizable: true, limit.Token).ConfigureAwait(false);
            }
            catch (OperationCanceledException)
            {
                throw new EtcdException(StatusCode.DeadlineExceeded, "no response");
            }
        }

        private async Task<MemberListing> ReadAsync(JoinEndpoint endpoint, bool isLinearizable, CancellationToken cancellation)
        {
            all.Listings++;
            if (all.RefusesCertificates && Find(endpoint)?.Member is not null)
            {
                throw new JoinFlagException("bad certificate", "give --join-cert");
            }

            Member member = all.HidesLists ? throw Unreachable() : Reach(endpoint);
            if (isLinearizable)
            {
                if (all.InterruptedReads.RemoveWhere(machine => machine.Member == member) > 0)
                {
                    throw EtcdErrors.LeaderChanged;
                }

                await member.ReadBarrierAsync(cancellation);
            }

            return new MemberListing(endpoint, member.ClusterId, member.Id, member.Cluster.Sorted);
        }

        public Task AddLearnerAsync(JoinEndpoint endpoint, IReadOnlyList<string> peerUrls, CancellationToken cancellation) =>
            ChangeAsync("add", Reach(endpoint).AddMemberAsync(peerUrls, isLearner: true, cancellation));

        public Task PromoteAsync(JoinEndpoint endpoint, ulong id, CancellationToken cancellation) =>
            ChangeAsync("promote", Reach(endpoint).PromoteMemberAsync(id, caller: null, cancellation));

        public Task UpdateAsync(JoinEndpoint endpoint, ulong id, IReadOnlyList<string> peerUrls,
            CancellationToken cancellation) =>
            ChangeAsync("update", Reach(endpoint).UpdateMemberAsync(id, peerUrls, cancellation));

        public Task RemoveAsync(JoinEndpoint endpoint, ulong id, CancellationToken cancellation) =>
            ChangeAsync("remove", Reach(endpoint).RemoveMemberAsync(id, cancellation));

        public Task<SpareOfferResponse> OfferAsync(JoinEndpoint endpoint, SpareOfferRequest offer,
            CancellationToken cancellation) => ((Member)Reach(endpoint)).OfferSpareAsync(offer);

        public async Task<WaitingMember> DescribeAsync(JoinEndpoint endpoint, CancellationToken cancellation)
        {
            // A task resumes only its first awaiter inline, and the others on the thread pool, where they would race with virtual
            // time. So each request awaits a task of its own.
            await all.Delivery.ContinueWith(_ => { }, CancellationToken.None, TaskContinuationOptions.ExecuteSynchronously,
                TaskScheduler.Default).ConfigureAwait(false);
            return Find(endpoint) is { IsConnected: true, Listens: true } machine
                && all._joiners.TryGetValue(machine, out Joiner? joiner)
                ? joiner.Founder.Describe()
                : throw Unreachable();
        }

        private JoinEndpoint EndpointOf(VirtualMember machine, string name) =>
            all.KeepsNames ? new(name, new Uri(machine.ClientUrl).Host) : new(machine.ClientUrl);

        private VirtualMember? Find(JoinEndpoint endpoint)
        {
            if (!all.Balancers.TryGetValue(endpoint.Url, out VirtualMember? usual))
            {
                return all.Virtual.Machines.Find(each => endpoint.IsAmong([each.ClientUrl]));
            }

            return all.Detours.TryDequeue(out VirtualMember? other) ? other : usual;
        }

        private Member Reach(JoinEndpoint endpoint) =>
            Find(endpoint) is { IsConnected: true, Member: { IsReady: true, Cluster.Version: not null } member }
                ? member
                : throw Unreachable();

        private async Task ChangeAsync(string request, Task change)
        {
            all.Requests.Add(request);
            await change;
            if (all.LosesAnswers)
            {
                throw Unreachable();
            }
        }
    }
}
