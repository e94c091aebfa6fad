using Quorate.Client;
using Quorate.Client.Members;
using Quorate.CommandLine;
using Quorate.Etcdctl.Output;
using Quorate.Protocol;
using Quorate.Protocol.Transport;
using Quorate.Protocol.Verdicts;

namespace Quorate.Etcdctl.Commands;

/// <summary>The commands "member add", "remove", "update", "promote", "list" (spec 07 §8.1) and "replace".</summary>
internal static class MemberCommands
{
    private static readonly Flag<bool> s_learner = Flag.Boolean("learner",
        "Add a learner, which does not vote until it is promoted");
    private static readonly Flag<bool> s_promote = Flag.Boolean("promote",
        "Add the member as a learner, wait until it has started and caught up, and then promote it. With this flag, "
        + "--wait is the timeout for all these steps together, and --wait=0s means no timeout");
    private static readonly Flag<string> s_name = Flag.Text("name", "",
        "Name of the learner to promote, as an alternative to passing its ID or name as an argument");
    private static readonly Flag<string> s_peerUrls = Flag.Address("peer-urls", "",
        "Comma-separated peer URLs of the new member. Required if the new member runs Go etcd, or if the old member "
        + "is still running and the new one gets the same name. To reuse the old member's URLs, specify the old "
        + "member by its ID, not by its name");

    public static readonly IReadOnlyList<CtlCommand> All =
    [
        new("member add", "<memberName> [options]",
            "Adds a member to the cluster, and with -w simple prints the settings to start it with",
            "etcdctl member add etcd04 --peer-urls=http://192.168.10.117:2380",
            flags => MemberChangeRunner.Flags(PeerUrls(flags)).Add(s_learner, s_promote),
            AddAsync),
        new("member remove", "<memberID|name>", "Removes a member from the cluster", "etcdctl member remove etcd04",
            flags => MemberChangeRunner.Flags(flags), RemoveAsync),
        new("member update", "<memberID|name> [options]", "Changes the peer URLs of a member",
            "etcdctl member update 2be1eb8f84b7f63e --peer-urls=http://192.168.10.118:2380",
            flags => PeerUrls(flags), UpdateAsync),
        new("member promote", "<memberID|name>", "Promotes a learner to a voting member", "etcdctl member promote etcd04",
            flags => MemberChangeRunner.Flags(flags).Add(s_name),
            PromoteAsync),
        new("member list", "", "Lists all members of the cluster", "etcdctl --write-out=table member list",
            flags => flags.Add(KeyCommands.Consistency), ListAsync),
        new("member replace", "<memberID|name> [options]",
            "Replaces a voting member with a new one, and prints how to start the new member. If the old member is down, it is "
            + "removed before the new one is added. If it is running, it is removed after the new one has become a voter. If "
            + "\"member replace\" is interrupted, run it again",
            "etcdctl member replace etcd03 --peer-urls=http://192.168.10.117:2380",
            flags => flags.Add(s_peerUrls, s_name.WithHelp("Name of the new member; by default, the name of the old one"))
                .Add(MemberChangeRunner.Wait.WithHelp(
                    "How long to wait for the replacement to finish before exiting with code 5; 0s means no limit")),
            ReplaceAsync),
        MemberStatusCommand.Command,
        .. SpareCommands.All,
    ];

    private static FlagSet PeerUrls(FlagSet flags) =>
        flags.Add(s_peerUrls.WithHelp("Comma-separated peer URLs of the member (required)"));

    private static async Task<int> AddAsync(CtlContext context)
    {
        if (context.Arguments.Count == 0)
        {
            throw CommandException.BadArguments("member name not provided");
        }

        if (context.Arguments.Count > 1)
        {
            throw CommandException.BadArguments($"too many arguments{SuggestPeerUrls(context)}");
        }

        string urls = context.Flags.Get(s_peerUrls);
        if (urls.Length == 0)
        {
            throw CommandException.BadArguments("member peer urls not provided");
        }

        string name = context.Arguments[0];
        var request = new MemberAddRequest { IsLearner = context.Flags.Get(s_learner), PeerURLs = { Checked(urls) } };
        if (context.Flags.Get(s_promote))
        {
            return await MemberChangeRunner.RunStepsAsync(context, replaced: null, (client, progress, limit) =>
                client.AddAndPromoteMemberAsync(name, request.PeerURLs, progress, limit)).ConfigureAwait(false);
        }

        MemberAddResponse response = await MemberChangeRunner.RunAsync(context, client => client.CallAsync((calls, options) =>
            new Cluster.ClusterClient(calls).MemberAddAsync(request, options), isRead: false)).ConfigureAwait(false);
        var addition = new MemberAddition(MemberInfo.Of(response.Member), [.. response.Members.Select(MemberInfo.Of)]);
        Printer printer = context.Printer;
        printer.Print(response, () =>
        {
            string role = request.IsLearner ? " as learner" : "";
            printer.Line($"Member {Id(response.Member.ID)} added{role} to cluster {Id(response.Header.ClusterId)}");
            printer.Line("");
            printer.Line(MemberOutput.Settings(addition, name, urls, GoText.Quote));
        },
        json => json.Object(() =>
        {
            json.Header("header", response.Header, context.IsHex);
            json.Name("member").Member(response.Member, context.IsHex);
            Members(json, response.Members, context.IsHex);
        }));

        // Another member with the same name causes only a warning, because scripts add a replacement under the name of the member
        // that they remove afterwards.
        foreach (Member namesake in response.Members.Where(member => member.ID != response.Member.ID && member.Name == name))
        {
            await Console.Error.WriteLineAsync($"Warning: member {namesake.ID:x} at {string.Join(',', namesake.PeerURLs)} is "
                + $"also named {name}, so ETCD_INITIAL_CLUSTER lists it under its ID. If the new member replaces it, start "
                + $"the new one and then run `etcdctl member remove {namesake.ID:x} --wait=1m`. Otherwise give the new one "
                + "another name in ETCD_NAME and ETCD_INITIAL_CLUSTER.").ConfigureAwait(false);
        }

        Member[] local = [.. response.Members.Where(member => member.PeerURLs.All(DialableUrls.IsLocal))];
        foreach (Member member in local.Length < response.Members.Count ? local : [])
        {
            await Console.Error.WriteLineAsync($"Warning: members on other hosts cannot reach member {member.ID:x} at "
                + $"{string.Join(',', member.PeerURLs)}. Unless all run on one host, let it listen on an address of its host, "
                + $"store that with `etcdctl member update {member.ID:x} --peer-urls=URL`, and write the same URL in the "
                + "ETCD_INITIAL_CLUSTER above.").ConfigureAwait(false);
        }

        return ExitCodes.Success;
    }

    /// <summary>Returns the end of an error about too many arguments, which is empty unless one of them is a URL.</summary>
    private static string SuggestPeerUrls(CtlContext context) => string.Concat(context.Arguments
        .Where(argument => argument.StartsWith("http", StringComparison.OrdinalIgnoreCase))
        .Select(argument => $", did you mean --peer-urls={UrlLogin.Hide(argument)}"));

    private static Task<int> ReplaceAsync(CtlContext context)
    {
        if (context.Arguments is not [{ Length: > 0 } old])
        {
            throw CommandException.BadArguments("member replace needs one argument: the name or ID of the old member");
        }

        var replacement = new MemberReplacement(old)
        {
            NewName = context.Flags.Get(s_name),
            NewPeerUrls = context.Flags.Get(s_peerUrls) is { Length: > 0 } urls ? Checked(urls) : [],
        };
        return MemberChangeRunner.RunStepsAsync(context, old,
            (client, progress, limit) => client.ReplaceMemberAsync(replacement, progress, limit));
    }

    private static async Task<int> RemoveAsync(CtlContext context)
    {
        var member = MemberArgument.Of(context);
        ulong id = 0;
        MemberInfo[] before = [];
        await MemberChangeRunner.RunAsync(context, async client =>
        {
            id = await member.FindAsync(client).ConfigureAwait(false);
            before = await GoneEndpointNotice.ListAsync(client, CancellationToken.None).ConfigureAwait(false);
            return await client.CallAsync((calls, options) => new Cluster.ClusterClient(calls)
                .MemberRemoveAsync(new MemberRemoveRequest { ID = id }, options), isRead: false).ConfigureAwait(false);
        },
        (client, response) =>
        {
            Print(context, response, response.Header, response.Members,
                $"Member {Id(id)} removed from cluster {Id(response.Header.ClusterId)}");
            return GoneEndpointNotice.PrintAsync(context, client, before.Where(each => each.Id == id),
                before.Where(each => each.Id != id));
        }).ConfigureAwait(false);
        return ExitCodes.Success;
    }

    private static async Task<int> UpdateAsync(CtlContext context)
    {
        if (context.Arguments.Count > 1)
        {
            throw CommandException.BadArguments($"member ID is not provided{SuggestPeerUrls(context)}");
        }

        var member = MemberArgument.Of(context);
        string urls = context.Flags.Get(s_peerUrls);
        if (urls.Length == 0)
        {
            throw CommandException.BadArguments("member peer urls not provided");
        }

        var request = new MemberUpdateRequest { PeerURLs = { Checked(urls) } };
        await using EtcdClient client = await context.ConnectAsync().ConfigureAwait(false);
        request.ID = await member.FindAsync(client).ConfigureAwait(false);
        MemberUpdateResponse response = await client.CallAsync((calls, options) =>
            new Cluster.ClusterClient(calls).MemberUpdateAsync(request, options), isRead: false).ConfigureAwait(false);
        Print(context, response, response.Header, response.Members,
            $"Member {Id(request.ID)} updated in cluster {Id(response.Header.ClusterId)}");
        return ExitCodes.Success;
    }

    private static async Task<int> PromoteAsync(CtlContext context)
    {
        string name = context.Flags.Get(s_name);
        if (name.Length > 0 && context.Arguments.Count > 0)
        {
            throw CommandException.BadArguments("give a member ID or --name, not both");
        }

        MemberArgument? member = name.Length > 0 ? null : MemberArgument.Of(context);
        ulong id = 0;
        MemberPromoteResponse response = await MemberChangeRunner.RunAsync(context, async client =>
        {
            id = await (member?.FindLearnerAsync(client, waits: context.Flags.Get(MemberChangeRunner.Wait) > TimeSpan.Zero)
                ?? MemberArgument.FindNamedLearnerAsync(client, name)).ConfigureAwait(false);
            return await LearnerPromotion.RequestAsync(client, id, CancellationToken.None).ConfigureAwait(false);
        }).ConfigureAwait(false);
        Print(context, response, response.Header, response.Members,
            $"Member {Id(id)} promoted in cluster {Id(response.Header.ClusterId)}");
        return ExitCodes.Success;
    }

    private static async Task<int> ListAsync(CtlContext context)
    {
        bool isLinearizable = context.Flags.Get(KeyCommands.Consistency) switch
        {
            "l" => true,
            "s" => false,

            // Go's etcdctl quotes the default "l" in this message instead of the given value, so this does too (spec 07).
            _ => throw new CommandException(ExitCodes.BadFeature, "unknown consistency flag \"l\""),
        };
        MemberListResponse response = await context.CallAsync(
            (calls, options) => new Cluster.ClusterClient(calls)
                .MemberListAsync(new MemberListRequest { Linearizable = isLinearizable }, options), isRead: true)
            .ConfigureAwait(false);
        Printer printer = context.Printer;
        printer.Print(response, () =>
        {
            foreach (string[] cells in response.Members.Select(MemberOutput.Cells))
            {
                printer.Line(string.Join(", ", cells));
            }
        },
        json => json.Object(() =>
        {
            json.Header("header", response.Header, context.IsHex);
            Members(json, response.Members, context.IsHex);
        }),
        () =>
        {
            printer.HeaderFields(response.Header);
            foreach (Member member in response.Members)
            {
                MemberOutput.Fields(printer, member);
            }
        },
        () => MemberOutput.TableOf(response.Members));
        return ExitCodes.Success;
    }

    private static void Members(JsonWriter json, IEnumerable<Member> members, bool hex) =>
        json.Name("members").Array(members, member => json.Member(member, hex));

    private static void Print(CtlContext context, Google.Protobuf.IMessage message, ResponseHeader header,
        IEnumerable<Member> members, string line) =>
        context.Printer.Print(message, () => context.Printer.Line(line), json => json.Object(() =>
        {
            json.Header("header", header, context.IsHex);
            Members(json, members, context.IsHex);
        }));

    /// <summary>Validates peer URLs by the rules of etcd's client library, before a request is sent.</summary>
    private static string[] Checked(string urls)
    {
        string[] parts = urls.Split(',');
        foreach (string url in parts.Select(part => part.Trim()))
        {
            if (GetValidationError(url) is { } problem)
            {
                throw new CommandException(ExitCodes.Error, problem + SuggestScheme(url));
            }
        }

        return parts;
    }

    /// <summary>Returns a further line for the error about a URL that has only a host and a port; otherwise nothing.</summary>
    private static string SuggestScheme(string url) => !url.Contains('/') && GetValidationError($"http://{url}") is null
        ? $"\nWrite the URL with its scheme, such as --peer-urls=http://{url} or, if the members use TLS, with https://" : "";

    private static string? GetValidationError(string url)
    {
        int colon = url.IndexOf(':', StringComparison.Ordinal), slash = url.IndexOf('/', StringComparison.Ordinal);
        string scheme = colon < 0 ? "" : url[..colon];
        if (colon >= 0 && (slash < 0 || colon < slash) && (scheme.Length == 0 || !char.IsAsciiLetter(scheme[0])))
        {
            string cause = scheme.Length == 0 ? "missing protocol scheme" : "first path segment in URL cannot contain colon";
            return $"parse {GoText.Quote(url)}: {cause}";
        }

        if (scheme is not ("http" or "https" or "unix" or "unixs"))
        {
            return $"URL scheme must be http, https, unix, or unixs: {url}";
        }

        if (scheme is "unix" or "unixs")
        {
            return null;
        }

        string rest = url[(colon + 1)..].TrimStart('/');
        int path = rest.IndexOf('/', StringComparison.Ordinal);
        string host = path < 0 ? rest : rest[..path];
        if (!host.Contains(':', StringComparison.Ordinal) || host.EndsWith(']'))
        {
            return $"URL address does not have the form \"host:port\": {url}";
        }

        return path >= 0 ? $"URL must not contain a path: {url}" : null;
    }

    /// <summary>Formats a member id, padded with spaces as in the original etcdctl.</summary>
    private static string Id(ulong id) => id.ToString("x").PadLeft(16);
}
