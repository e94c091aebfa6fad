using System.Net.Sockets;
using Grpc.Core;
using Microsoft.Extensions.Time.Testing;
using Quorate.Client.Connections;
using Quorate.Protocol;
using Quorate.Protocol.Health;
using Quorate.Protocol.Verdicts;

namespace Quorate.Client.Tests;

/// <summary>
/// A model of Go etcd's membership API (spec 03 §3), in virtual time and on one thread. The model accepts every removal and
/// promotion, so only the client's own checks protect the quorum. Member N has the address 10.0.0.N.
/// </summary>
internal sealed class ModelCluster : ICallTransport
{
    private const ulong FirstIds = 0x1100000000000000;

    private ulong _nextId = 0xaa00000000000001;

    public ModelCluster(int voters)
    {
        Members = [.. Enumerable.Range(1, voters).Select(host =>
            new ModelMember(FirstIds + (ulong)host, host) { Name = $"m{host}" })];
        Members.ForEach(member => member.IsRunning = true);
    }

    public FakeTimeProvider Time { get; } = new();

    public DateTime UtcNow => Time.GetUtcNow().UtcDateTime;

    public List<ModelMember> Members { get; }

    public ulong Leader { get; set; } = FirstIds + 1;

    public ulong Committed { get; set; } = 100;

    /// <summary>Whether members report when they last heard from each peer, as Quorate members do.</summary>
    public bool TellsContacts { get; init; }

    /// <summary>Whether every membership change takes effect but returns a timeout error.</summary>
    public bool LosesAnswers { get; init; }

    public bool RefusesRemovals { get; set; }

    public ulong Id { get; init; } = 7;

    public ulong History { get; init; } = 1;

    /// <summary>Hosts at which another cluster responds.</summary>
    public Dictionary<int, ModelCluster> Strangers { get; } = [];

    public List<string> Changes { get; } = [];

    public ModelMember this[int host] => Members.Single(member => member.Host == host);

    private int Voters => Members.Count(member => !member.IsLearner);

    private int Running => Members.Count(member => member is { IsLearner: false, IsRunning: true });

    public static string PeerUrl(int host) => $"http://10.0.0.{host}:2380";

    public EtcdClient Connect(params int[] hosts) => new(new EtcdClientOptions
    {
        Endpoints = [.. hosts.Select(host => $"http://10.0.0.{host}:2379")],
        Transport = this,
        TimeProvider = Time,

        // The list of remembered members would be read on another thread.
        FollowsMembers = false,
    });

    public CallInvoker Connect(EndpointAddress address)
    {
        int host = ((System.Net.IPEndPoint)address.Address).Address.GetAddressBytes()[^1];
        ModelCluster cluster = Strangers.GetValueOrDefault(host, this);
        return new UnaryInvoker((request, _) => cluster.Answer(host, request));
    }

    /// <summary>Starts the member that was added with the peer URL of the given host, if there is such a member.</summary>
    public void Start(int host, string name)
    {
        if (Members.Find(member => member.Host == host && member.Name.Length == 0) is { } added)
        {
            (added.Name, added.IsRunning) = (name, true);
        }
    }

    /// <summary>Runs a call in virtual time. If it has not ended after a minute, cancels it and returns null.</summary>
    /// <param name="meanwhile">Called ten times per virtual second while the call runs. Returning false cancels the call.</param>
    public T? Run<T>(Func<CancellationToken, Task<T>> call, Func<bool>? meanwhile = null)
        where T : class
    {
        SynchronizationContext? context = SynchronizationContext.Current;
        SynchronizationContext.SetSynchronizationContext(null);
        try
        {
            using var cancellation = new CancellationTokenSource();
            Task<T> running = call(cancellation.Token);
            for (int step = 0; step < 600 && !running.IsCompleted && meanwhile?.Invoke() != false; step++)
            {
                Time.Advance(TimeSpan.FromMilliseconds(100));
            }

            T? result = running.IsCompleted ? running.GetAwaiter().GetResult() : null;
            cancellation.Cancel();
            return result;
        }
        finally
        {
            SynchronizationContext.SetSynchronizationContext(context);
        }
    }

    private static RpcException Refusal(EtcdException error) => new(new Status(error.Code, error.Message));

    private object Answer(int host, object request)
    {
        ModelMember own = Members.Find(member => member.Host == host && member is { IsRunning: true, IsHidden: false })
            ?? throw new RpcException(new Status(StatusCode.Unavailable, "connection refused", new SocketException()));
        var header = new ResponseHeader { ClusterId = Id, MemberId = own.Id };
        ulong leader = Running > Voters / 2 ? Leader : 0;
        return request switch
        {
            _ when request.GetType() == own.DemandsUserFor => throw Refusal(EtcdErrors.UserNameEmpty),
            StatusRequest => new StatusResponse
            {
                Header = header,
                Leader = leader,
                IsLearner = own.IsLearner,
                RaftIndex = own.Applied ?? Committed,
                RaftAppliedIndex = own.Applied ?? Committed,
            },
            ContactListRequest when own.HasDiverged => throw Refusal(EtcdErrors.MemberDiverged),
            ContactListRequest when TellsContacts => new ContactListResponse
            {
                Header = header,
                History = History,
                Contacts =
                {
                    Members.Where(each => each != own).Select(each => new Contact
                    {
                        MemberId = each.Id,
                        IsConnected = each.IsRunning,
                        SilenceMs = each.IsRunning ? 20 : 60_000,
                        IsBehind = each.IsStalled,
                        Report = new ContactListResponse { HasDiverged = each.HasDiverged },
                    }),
                },
            },
            ContactListRequest => throw new RpcException(new Status(StatusCode.Unimplemented, "unknown service")),
            _ when own.IsLearner => throw Refusal(EtcdErrors.NotSupportedForLearner),
            HealthCheckRequest => new HealthCheckResponse(),
            MemberListRequest { Linearizable: true } when own.IsStalled => throw Refusal(EtcdErrors.TimedOut),
            MemberListRequest list when !list.Linearizable || leader != 0 =>
                new MemberListResponse { Header = header, Members = { Members.Select(each => each.Message) } },
            _ when leader == 0 => throw Refusal(EtcdErrors.TimedOut),
            _ => Change(own, request) is var answer && !LosesAnswers ? answer : throw Refusal(EtcdErrors.TimedOut),
        };
    }

    private object Change(ModelMember own, object request)
    {
        switch (request)
        {
            case MemberAddRequest when Voters > 1 && Running <= (Voters + 1) / 2:
                throw Refusal(EtcdErrors.UnhealthyCluster);
            case MemberAddRequest add when Members.Any(member => add.PeerURLs.Contains(PeerUrl(member.Host))):
                throw Refusal(EtcdErrors.PeerUrlsExist);
            case MemberAddRequest add:
                var added = new ModelMember(_nextId++, int.Parse(new Uri(add.PeerURLs[0]).Host.Split('.')[^1]))
                {
                    IsLearner = add.IsLearner,
                };
                Members.Add(added);
                Changes.Add($"add {added.Host}");
                return new MemberAddResponse { Member = added.Message };
            case MemberPromoteRequest promote:
                Find(promote.ID, "promote").IsLearner = false;
                return new MemberPromoteResponse();
            case MemberRemoveRequest when RefusesRemovals:
                throw Refusal(EtcdErrors.UnhealthyCluster);
            case MemberRemoveRequest remove:
                Members.Remove(Find(remove.ID, "remove"));
                return new MemberRemoveResponse();
            case MemberUpdateRequest update:
                _ = Find(update.ID, "update");
                return new MemberUpdateResponse();
            case MoveLeaderRequest move when own.Id == Leader:
                Leader = Find(move.TargetID, "lead").Id;
                return new MoveLeaderResponse();
            default:
                throw Refusal(EtcdErrors.NotLeader);
        }

        ModelMember Find(ulong id, string change)
        {
            ModelMember found = Members.Find(member => member.Id == id) ?? throw Refusal(EtcdErrors.MemberNotFound);
            Changes.Add($"{change} {found.Host}");
            return found;
        }
    }

    public sealed class ModelMember(ulong id, int host)
    {
        public ulong Id => id;

        public int Host => host;

        public string Name { get; set; } = "";

        public bool IsLearner { get; set; }

        public bool IsRunning { get; set; }

        /// <summary>Whether the member is unreachable for the client, although its peers reach it.</summary>
        public bool IsHidden { get; set; }

        /// <summary>Whether the member's disk hangs while the member still responds.</summary>
        public bool IsStalled { get; set; }

        public bool HasDiverged { get; set; }

        /// <summary>The type of request that the member refuses for lack of a user; null for none.</summary>
        public Type? DemandsUserFor { get; set; }

        /// <summary>The index of the last applied entry; null if the member has applied all entries.</summary>
        public ulong? Applied { get; set; }

        public string[] ClientUrls { get; set; } = [$"http://10.0.0.{host}:2379"];

        public Member Message => new()
        {
            ID = id,
            Name = Name,
            IsLearner = IsLearner,
            PeerURLs = { PeerUrl(host) },
            ClientURLs = { Name.Length > 0 ? ClientUrls : [] },
        };
    }
}
