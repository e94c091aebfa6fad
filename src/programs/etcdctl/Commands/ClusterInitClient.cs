using System.Net;
using System.Net.Sockets;
using Quorate.Client;
using Quorate.Client.Connections;
using Quorate.Client.Members;
using Quorate.CommandLine;
using Quorate.Etcdctl.Diagnosis;
using Quorate.Protocol;
using Quorate.Protocol.Transport;
using Quorate.Protocol.Transport.NameResolution;
using Quorate.Protocol.Transport.Tls;
using Quorate.Tools;

namespace Quorate.Etcdctl.Commands;

/// <summary>
/// Sends the requests of "cluster init" to members that were started with --join and wait for a cluster. It does not use gRPC,
/// because such members speak only HTTP/1.1.
/// </summary>
internal sealed class ClusterInitClient(CtlContext context)
{
    /// <summary>
    /// The time that a request to found a cluster gets in addition to --command-timeout. It is long because the member asks all
    /// other members before it answers.
    /// </summary>
    private static readonly TimeSpan s_foundingTime = TimeSpan.FromSeconds(15);

    /// <summary>Asks every address of every endpoint whether it is a member that waits to join a cluster.</summary>
    public async Task<Answer[]> AskAllAsync()
    {
        string[] targets = [.. (await context.TargetsAsync().ConfigureAwait(false)).Where(target => target.Trim().Length > 0)];
        if (targets.Length == 0)
        {
            throw new CommandException(ExitCodes.BadConnection, "etcdclient: no available endpoints");
        }

        FileTlsOptions? tls = context.Tls(targets);
        var resolver = new EndpointResolver(new EtcdClientOptions { Tls = tls, Proxies = context.Proxies });
        var connector = new HttpConnector(tls?.Client ?? TlsClient.Default, context.Proxies);
        return [.. (await Task.WhenAll(targets.Select(AskOrDiagnoseAsync)).ConfigureAwait(false)).SelectMany(answers => answers)];

        async Task<Answer[]> AskOrDiagnoseAsync(string target)
        {
            Answer[] answers = await AskAsync(target, resolver, connector).ConfigureAwait(false);
            return answers.All(answer => answer is { HasResponded: false, MayServe: true })
                && await new ConnectionCheck(ConnectionFlags.Own).FindCausesAsync([target], tls, default)
                    .ConfigureAwait(false) is [{ } cause]
                ? [new Answer(cause) { MayServe = true }] : answers;
        }
    }

    /// <summary>
    /// Asks a waiting member to found a cluster, and returns the HTTP status and text that <see cref="WaitingMember.Path"/>
    /// describes. If the member does not respond, it returns the status 0 and a text that says so.
    /// </summary>
    public async Task<(HttpStatusCode Status, string Text)> FoundAsync(Answer founder, int size)
    {
        try
        {
            using var limit = new CancellationTokenSource(s_foundingTime + context.CommandTimeout);
            return await founder.Host!.FoundAsync(founder.Member!.Run, size, limit.Token).ConfigureAwait(false);
        }
        catch (Exception error) when (error is HttpRequestException or OperationCanceledException)
        {
            return (0, $"{founder.Member!.Name} has not responded to the request to initialize a cluster");
        }
    }

    private async Task<Answer[]> AskAsync(string target, EndpointResolver resolver, HttpConnector connector)
    {
        try
        {
            IReadOnlyList<EndpointAddress> all = await resolver.ResolveAsync(target, default).ConfigureAwait(false);
            Answer[] answers = await Task.WhenAll(all.Select(address => AskAsync(address, connector))).ConfigureAwait(false);
            return [.. MemberHostResolver.WithoutUnused(Enumerable.Range(0, all.Count),
                at => all[at].Address.AddressFamily == AddressFamily.InterNetworkV6, at => answers[at].HasResponded)
                .Select(at => answers[at])];
        }
        catch (SocketException error)
        {
            return [new Answer($"{target}: {error.Message}")];
        }
    }

    private async Task<Answer> AskAsync(EndpointAddress address, HttpConnector connector)
    {
        try
        {
            var host = new WaitingMemberClient(connector, address.Uri, address.Address, address.ServerName);
            using var limit = new CancellationTokenSource(context.CommandTimeout);
            return await host.DescribeAsync(limit.Token).ConfigureAwait(false) is { } member
                ? new Answer(member.Obstacle is null ? null : $"{member.Name} {member.Obstacle}")
                {
                    Member = member,
                    HasResponded = true,
                    Host = host,
                }
                : new Answer($"{address.Address} is not waiting with --join") { MayServe = true, HasResponded = true };
        }
        catch (Exception error) when (error is HttpRequestException or OperationCanceledException)
        {
            // Only a refused connection rules out a running member, because a port that serves only gRPC accepts the connection
            // and then fails this HTTP/1.1 request.
            string reason = error is HttpRequestException ? error.GetBaseException().Message : "no response";
            return new Answer($"{address.Address}: {reason}")
            {
                MayServe = error.GetBaseException() is not SocketException { SocketErrorCode: SocketError.ConnectionRefused },
            };
        }
    }

    /// <summary>What one address has answered when asked whether it is a member that waits to join a cluster.</summary>
    /// <param name="Obstacle">
    /// Why no cluster may be founded now; null if the address is a waiting member that has no data and knows no cluster.
    /// </param>
    public sealed record Answer(string? Obstacle)
    {
        /// <summary>What the waiting member says about itself; null if no waiting member has answered.</summary>
        public WaitingMember? Member { get; init; }

        public bool HasResponded { get; init; }

        /// <summary>Whether the endpoint may be a member of a running cluster.</summary>
        public bool MayServe { get; init; }

        /// <summary>Leads to the same address; null if no waiting member has answered.</summary>
        public WaitingMemberClient? Host { get; init; }
    }
}
