using Google.Protobuf;
using Grpc.Core;
using Quorate.EndToEnd.Tests.Processes;
using Quorate.Protocol;

namespace Quorate.EndToEnd.Tests.Differential;

/// <summary>A client for one of the two servers that a differential test compares. It keeps each user's auth token.</summary>
internal sealed class Side : IDisposable
{
    private readonly HttpClient _http;
    private readonly Connection _grpc;
    private readonly Connection _gateway;
    private readonly Dictionary<string, string> _tokens = [];

    /// <param name="through">Wraps the gRPC call invoker, for example to record calls.</param>
    public Side(ClusterMember member, Func<CallInvoker, CallInvoker>? through = null)
    {
        Member = member;
        _http = new HttpClient { BaseAddress = new Uri(member.Host.ClientUrl) };
        _grpc = new Connection(member, through);
        _gateway = new Connection(member, calls => new GatewayCalls(calls, _http));
    }

    public ClusterMember Member { get; }

    /// <summary>Whether unary calls go through the JSON gateway.</summary>
    public bool UsesGateway { get; set; }

    /// <summary>Whether this is Go etcd, and is compared with Quorate; see <see cref="SortWithoutOrder"/>.</summary>
    public bool NeedsSortOrder { get; init; }

    public Connection Calls => UsesGateway ? _gateway : _grpc;

    /// <summary>Returns the request as this server must get it.</summary>
    public T Adapt<T>(T request)
        where T : IMessage => NeedsSortOrder ? SortWithoutOrder.Ascending(request) : request;

    /// <summary>Returns call options with the user's auth token, or without a token if the user is null.</summary>
    public CallOptions As(string? user)
    {
        var headers = new Grpc.Core.Metadata();
        if (user is not null && _tokens.TryGetValue(user, out string? token))
        {
            headers.Add("token", token);
        }

        return new CallOptions(headers, Connection.Within(20));
    }

    /// <summary>Logs a user in. Later calls as that user send the token, even after it has become invalid.</summary>
    public async Task<string> LogInAsync(string user, string password)
    {
        AuthenticateResponse response = await Calls.Auth.AuthenticateAsync(
            new AuthenticateRequest { Name = user, Password = password }, As(null));
        _tokens[user] = response.Token;
        return $"logged in at {response.Header.Revision}";
    }

    /// <summary>Discards the tokens of all users.</summary>
    public void LogOut() => _tokens.Clear();

    public void Dispose()
    {
        _grpc.Dispose();
        _gateway.Dispose();
        _http.Dispose();
    }
}
