using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using Grpc.Core;
using Quorate.Client.Connections;
using Quorate.Protocol;
using Quorate.Protocol.Health;

namespace Quorate.Client.Tests;

/// <summary>Addresses and names behind which members of several clusters answer, with their member lists.</summary>
internal sealed class ModelNetwork : ICallTransport
{
    private readonly ConcurrentDictionary<string, Host> _hosts = [];

    public DateTime UtcNow => DateTime.UtcNow;

    public ConcurrentDictionary<string, string[]> Names { get; } = [];

    /// <summary>The address and the message type of each request that a host has received.</summary>
    public ConcurrentQueue<(string Address, Type Request)> Requests { get; } = [];

    public EtcdClientOptions Options(params string[] endpoints) => Patient.Options with
    {
        Endpoints = endpoints,
        FollowsMembers = true,
        Transport = this,
        Lookup = (name, _) => Names.TryGetValue(name, out string[]? found)
            ? Task.FromResult(Array.ConvertAll(found, IPAddress.Parse))
            : Task.FromException<IPAddress[]>(new SocketException((int)SocketError.HostNotFound)),
    };

    /// <summary>Lets a member answer at an address, which need not be the one that it advertises.</summary>
    public void Serve(string address, Site site, int member)
    {
        Stop(address);
        _hosts[address] = new Host(site, (ulong)member);
    }

    /// <summary>Closes an address, and the connections to it.</summary>
    public void Stop(string address)
    {
        if (_hosts.TryRemove(address, out Host? host))
        {
            Array.ForEach([.. host.Connections], lost => lost());
        }
    }

    public CallInvoker Connect(EndpointAddress address) => Connect(address, () => { });

    public CallInvoker Connect(EndpointAddress address, Action lost)
    {
        Host? host = _hosts.GetValueOrDefault($"{address}");
        host?.Connections.Enqueue(lost);
        return new UnaryInvoker((request, options) => Answer($"{address}", host, request, options.Headers?.GetValue("token")));
    }

    private object Answer(string address, Host? host, object request, string? token)
    {
        if (host is null || _hosts.GetValueOrDefault(address) != host)
        {
            throw new RpcException(new Status(StatusCode.Unavailable, $"{address} refuses", new SocketException()));
        }

        Requests.Enqueue((address, request.GetType()));
        var header = new ResponseHeader { ClusterId = host.Site.Id, MemberId = host.Member, RaftTerm = host.Site.Term };
        return request switch
        {
            HealthCheckRequest => new HealthCheckResponse(),
            AuthenticateRequest => new AuthenticateResponse { Token = address },

            // Like simple tokens at a new member, a token is known only where it was issued.
            _ when token is not null && token != address => throw Refusal(EtcdErrors.InvalidAuthToken),
            MemberListRequest when host.Site.DeniesList => throw Refusal(EtcdErrors.PermissionDenied),
            MemberListRequest => new MemberListResponse { Header = header, Members = { host.Site.Members } },
            _ => new PutResponse { Header = header },
        };
    }

    private static RpcException Refusal(EtcdException error) => new(new Status(error.Code, error.Message));

    /// <summary>A cluster. Its members have the ids 1, 2 and so on.</summary>
    /// <param name="urls">The client URLs of each member, separated by commas.</param>
    public sealed class Site(params string[] urls)
    {
        public ulong Id { get; init; } = 7;

        public ulong Term { get; set; } = 5;

        public bool DeniesList { get; init; }

        public Member[] Members { get; set; } =
            [.. urls.Select((own, index) => new Member { ID = (ulong)index + 1, ClientURLs = { own.Split(',') } })];
    }

    private sealed class Host(Site site, ulong member)
    {
        public Site Site => site;

        public ulong Member => member;

        public ConcurrentQueue<Action> Connections { get; } = [];
    }
}
