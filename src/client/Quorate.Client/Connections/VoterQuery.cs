using Grpc.Core;
using Quorate.Protocol;

namespace Quorate.Client.Connections;

/// <summary>
/// Asks single members for the list of voters, as a client's user. It borrows the client's token, but logs in for itself if that
/// is refused, so that it never delays the client's calls.
/// </summary>
/// <param name="clientToken">Returns the token that the client's calls carry now.</param>
internal sealed class VoterQuery(EtcdClientOptions options, Func<string?> clientToken, CancellationToken closing)
{
    private volatile string? _refused;
    private volatile string? _own;

    /// <summary>The time limit for a list, including a login.</summary>
    public TimeSpan Limit { get; } = TimeSpan.FromTicks(Math.Max(TimeSpan.FromSeconds(5).Ticks, options.ConnectTimeout.Ticks));

    /// <summary>
    /// Returns null if the answer has no cluster ID, or if a login is needed but not allowed. A member without a leader refuses,
    /// because its list may be old.
    /// </summary>
    /// <exception cref="RpcException">The member has refused, or has not answered.</exception>
    public async Task<VoterList?> AskAsync(MemberConnection connection, bool mayLogIn)
    {
        DateTime deadline = options.UtcNow + Limit;
        string? borrowed = clientToken();
        string? token = borrowed != _refused ? borrowed ?? _own : _own;
        if (token is not null || options.User is null)
        {
            try
            {
                return await ListAsync(token).ConfigureAwait(false);
            }
            catch (RpcException error) when (options.User is not null && ClusterConnection.NeedsLogin(error.Status.Detail, token))
            {
                // Members log each refused token, so neither of the two is offered again.
                (_refused, _own) = (borrowed, null);
            }
        }

        if (!mayLogIn)
        {
            return null;
        }

        return await ListAsync(_own = await LogInAsync(connection, deadline).ConfigureAwait(false)).ConfigureAwait(false);

        async Task<VoterList?> ListAsync(string? with)
        {
            CallOptions call = ClusterConnection.ToOptions(with, deadline, closing);
            return VoterList.Of(await new Cluster.ClusterClient(connection.OwnCalls)
                .MemberListAsync(new MemberListRequest(), call.WithHeaders([.. call.Headers ?? [], ClusterConnection.HasLeader]))
                .ConfigureAwait(false));
        }
    }

    /// <summary>
    /// Asks at an address over a new connection, which has this client's certificate even if the connection in question belongs
    /// to a proxy's forwarded calls. Returns null if there is no list.
    /// </summary>
    public async Task<VoterList?> AskAtAsync(EndpointAddress address)
    {
        var connection = new MemberConnection(address, options, _ => { }, closing);
        try
        {
            return await AskAsync(connection, mayLogIn: true).ConfigureAwait(false);
        }
        catch (RpcException)
        {
            return null;
        }
        finally
        {
            connection.Retire();
        }
    }

    /// <summary>Returns an empty token if authentication is off.</summary>
    private async Task<string> LogInAsync(MemberConnection connection, DateTime deadline)
    {
        try
        {
            var request = new AuthenticateRequest { Name = options.User, Password = options.Password ?? "" };
            return (await new Auth.AuthClient(connection.OwnCalls).AuthenticateAsync(request, null, deadline, closing)
                .ConfigureAwait(false)).Token;
        }
        catch (RpcException error) when (ErrorTable.KindOf(error.Status.Detail) == EtcdErrorKind.AuthNotEnabled)
        {
            return "";
        }
    }
}
