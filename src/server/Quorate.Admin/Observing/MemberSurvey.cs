using Grpc.Core;
using Quorate.Client.Connections;
using Quorate.Client.Members;
using Quorate.Protocol;

namespace Quorate.Admin.Observing;

/// <summary>
/// Makes the same call at each member, which works without a quorum. It tries the members' client URLs and the client's
/// endpoints. A URL can lead to another member or cluster than expected, so each response is attributed by the IDs in its header.
/// </summary>
internal static class MemberSurvey
{
    /// <summary>Returns the response of each member, or why there is none.</summary>
    /// <param name="ifUnimplemented">The reason to give for a member that lacks the method.</param>
    /// <exception cref="EtcdException">No member responds.</exception>
    public static async Task<IReadOnlyList<(Member Member, T? Response, string Error)>> AskAsync<T>(ClusterConnection client,
        Func<CallInvoker, CallOptions, AsyncUnaryCall<T>> call, Func<T, ResponseHeader> headerOf, string ifUnimplemented,
        CancellationToken cancellation)
        where T : class
    {
        MemberListResponse list = await ClusterObserver.ListMembersAsync(client, cancellation).ConfigureAwait(false);
        Dictionary<ulong, T> responses = [];
        Dictionary<string, EtcdException> errors = [];
        var callable = new CallableUrls(client);
        callable.Learn(list);
        string[] urls =
            [.. list.Members.SelectMany(member => member.ClientURLs).Where(callable.Allows)
                .Union(client.Endpoints.GivenOrMovedTo)];

        // Several members may share the URL of a load balancer. Each round opens new connections, which may lead to members that
        // have not responded yet.
        for (int round = 0; round < 4 * list.Members.Count && urls.Length > 0 && responses.Count < list.Members.Count; round++)
        {
            await using var calls = new DirectMemberCalls(client) { Urls = callable };
            string? token = client.Token;
            await Task.WhenAll(urls.Select(url => AskAsync(calls, url))).ConfigureAwait(false);
            if (round == 0 && errors.Values.Any(error => ClusterConnection.IsStale(error.Detail)) && client.ForgetToken(token))
            {
                await client.AuthenticateAsync(null, cancellation).ConfigureAwait(false);
                errors.Clear();
                continue;
            }

            // Try again only the URLs that have not failed and may lead to several members, because they are the client URL of
            // several members or of none. "Unimplemented" does not count as a failure, because other members behind the same URL
            // may have the method.
            urls = [.. urls.Where(url => errors.GetValueOrDefault(url) is null or { Code: StatusCode.Unimplemented }
                && list.Members.Count(each => Has(each, url)) != 1)];
        }

        return responses.Count == 0 && errors.OrderBy(each => each.Value.IsTransient)
            .ThenBy(each => !client.Endpoints.GivenOrMovedTo.Contains(each.Key)).FirstOrDefault().Value is { } refusal
            ? throw new EtcdException(refusal.Code, TextOf(refusal), refusal)
            : [.. list.Members.Select(member => (member, responses.GetValueOrDefault(member.ID), ErrorOf(member)))];

        string TextOf(EtcdException error) => error.Code == StatusCode.Unimplemented ? ifUnimplemented : error.Message;

        string ErrorOf(Member member) => member switch
        {
            _ when responses.ContainsKey(member.ID) => "",
            { ClientURLs: [] } => "it has not started",
            _ when callable.ExplainRefusal(member.ClientURLs) is { } reason => reason,
            _ => errors.Where(each => Has(member, each.Key)).Select(each => TextOf(each.Value))
                .FirstOrDefault("its client URL leads to another member"),
        };

        async Task AskAsync(DirectMemberCalls calls, string url)
        {
            try
            {
                T response = await calls.CallAsync(url, call, cancellation).ConfigureAwait(false);
                lock (responses)
                {
                    if (headerOf(response).ClusterId == list.Header.ClusterId)
                    {
                        responses.TryAdd(headerOf(response).MemberId, response);
                    }
                }
            }
            catch (EtcdException error)
            {
                lock (errors)
                {
                    errors[url] = error;
                }
            }
        }
    }

    /// <summary>Whether a URL, which may lack its scheme, is one of a member's client URLs.</summary>
    private static bool Has(Member member, string url) =>
        member.ClientURLs.Any(each => each == url || each.EndsWith($"://{url}", StringComparison.Ordinal));
}
