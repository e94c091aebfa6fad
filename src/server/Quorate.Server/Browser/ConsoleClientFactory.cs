using System.Collections.Concurrent;
using System.Diagnostics;
using Microsoft.AspNetCore.Http;
using Quorate.Client;
using Quorate.Client.Connections;
using Quorate.Client.Members;
using Quorate.Diagnostics.Supervision;

namespace Quorate.Server.Browser;

/// <summary>
/// Creates the clients with which a member acts for the users of its console. They reach this member within the process, and the
/// others at their client URLs. They have the user's token, and never a certificate of the member.
/// </summary>
/// <param name="maxMessageBytes">
/// The size in bytes of the largest request that the member accepts. The clients accept responses of at least this size, so that
/// they can read any single key.
/// </param>
internal sealed class ConsoleClientFactory(int maxMessageBytes, Supervisor supervisor)
{
    /// <summary>
    /// A placeholder address for this member. Calls to it are handled within the process, so it is never dialled.
    /// </summary>
    private const string Self = CallableUrls.HostingMember;

    /// <summary>
    /// The maximum size in bytes of a response to the console's clients, unless <c>maxMessageBytes</c> is larger. The member's
    /// memory budget does not count these responses, so their size is limited here. If a page of keys exceeds the limit, it is
    /// requested again with fewer keys.
    /// </summary>
    private const int MaxResponseBytes = 4 * 1024 * 1024;

    /// <summary>
    /// How long another member is not called after its TLS certificate turned out to be untrusted. The console polls every
    /// second, and each failed handshake would add a line to that member's log.
    /// </summary>
    private static readonly TimeSpan s_distrust = TimeSpan.FromMinutes(1);

    private readonly ConcurrentDictionary<string, long> _untrustedAt = new();
    private readonly Supervisor _supervisor = supervisor;

    /// <param name="token">The authentication token of the console's user; empty if there is none.</param>
    /// <param name="serve">Handles a gRPC call at this member.</param>
    public EtcdClient Create(HttpContext caller, string token, RequestDelegate serve)
    {
        bool isCertified = caller.Connection.ClientCertificate is not null;
        bool hasSecret = caller.Request.IsHttps && token.Length > 0;
        return new EtcdClient(new EtcdClientOptions
        {
            Endpoints = [$"http://{Self}"],
            Token = token.Length > 0 ? token : null,
            KeepsEtcdTexts = true,
            FreesBuffers = true,
            MaxReceiveBytes = Math.Max(MaxResponseBytes, maxMessageBytes),
            WrapHandler = network => new Router(this, serve, FindObstacle) { InnerHandler = network },
        });

        string? FindObstacle(Uri url) => url.Scheme switch
        {
            "http" => hasSecret ? "the login would be sent without TLS" : null,
            _ when isCertified => "a member cannot present the browser's certificate",
            _ when _untrustedAt.TryGetValue(url.Authority, out long time) && Stopwatch.GetElapsedTime(time) < s_distrust =>
                "its certificate is not from a CA of this member's system",
            _ => null,
        };
    }

    private sealed class Router(ConsoleClientFactory owner, RequestDelegate serve, Func<Uri, string?> findObstacle)
        : DelegatingHandler
    {
        protected override async Task<HttpResponseMessage> SendAsync(HttpRequestMessage request,
            CancellationToken cancellationToken)
        {
            Uri url = request.RequestUri!;
            if (url.Authority == Self)
            {
                return LocalGrpcCall.Start(request, serve, owner._supervisor, cancellationToken);
            }

            if (findObstacle(url) is { } obstacle)
            {
                throw new HttpRequestException(HttpRequestError.ConnectionError, obstacle, new IOException(obstacle));
            }

            try
            {
                return await base.SendAsync(request, cancellationToken);
            }
            catch (HttpRequestException error) when (CallFailure.IsUntrusted(error))
            {
                owner._untrustedAt[url.Authority] = Stopwatch.GetTimestamp();
                throw;
            }
        }
    }
}
