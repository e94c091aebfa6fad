using Quorate.Client;
using Quorate.Client.Members;
using Quorate.CommandLine;
using Quorate.Protocol;

namespace Quorate.Etcdctl.Commands;

/// <summary>An argument that stands for a member: its id in hexadecimal, or its name.</summary>
/// <param name="badId">
/// Gets the reason why the text cannot be parsed as an ID, and returns the error message in etcd's wording.
/// </param>
internal sealed class MemberArgument(string text, Func<string, string> badId)
{
    private ulong? _id;

    /// <summary>Returns the only argument of a "member" command.</summary>
    public static MemberArgument Of(CtlContext context) => context.Arguments is [string only]
        ? new MemberArgument(only, error => $"bad member ID arg ({error}), expecting ID in Hex")
        : throw CommandException.BadArguments("member ID is not provided");

    /// <summary>Returns the id. It is looked up once, so a repeated request cannot hit a later member of the same name.</summary>
    public async Task<ulong> FindAsync(EtcdClient client)
    {
        if (_id is not null || MemberLookup.IsId(text) || text.Length == 0)
        {
            return _id ??= Parse();
        }

        IReadOnlyList<MemberInfo> members = await client.ListMembersAsync().ConfigureAwait(false);
        return _id ??= Choose(members, MemberLookup.Find(members, text));
    }

    /// <summary>
    /// Returns the id of a member to promote. A learner can have the name of the voter that it is to replace, so learners are
    /// preferred among the members that match.
    /// </summary>
    /// <param name="waits">
    /// Whether the caller will retry. If so, and no learner matches, a learner that has not started causes the error
    /// LearnerNotReady, because it has no name yet and may turn out to be the one that is meant.
    /// </param>
    public async Task<ulong> FindLearnerAsync(EtcdClient client, bool waits)
    {
        if (_id is not null || MemberLookup.IsId(text) || text.Length == 0)
        {
            return _id ??= Parse();
        }

        IReadOnlyList<MemberInfo> members = await client.ListMembersAsync().ConfigureAwait(false);
        MemberInfo[] found = MemberLookup.Find(members, text), learners = [.. found.Where(member => member.IsLearner)];
        if (waits && learners.Length == 0 && !found.Any(member => MemberLookup.IsIdOf(member, text)))
        {
            ThrowIfLearnerIsUnstarted(members, text);
        }

        return _id ??= Choose(members, learners.Length > 0 ? learners : found);
    }

    /// <summary>Returns the ID of the only learner that has the given name, even if that name looks like an ID.</summary>
    public static async Task<ulong> FindNamedLearnerAsync(EtcdClient client, string name)
    {
        IReadOnlyList<MemberInfo> members = await client.ListMembersAsync().ConfigureAwait(false);
        MemberInfo[] named = [.. members.Where(member => member.IsLearner && member.Name == name)];
        if (named.Length == 0)
        {
            ThrowIfLearnerIsUnstarted(members, name);
        }

        return named is [MemberInfo only] ? only.Id
            : throw new CommandException(ExitCodes.Error, $"{named.Length} learners are named {name}: see `etcdctl member list`");
    }

    private static void ThrowIfLearnerIsUnstarted(IReadOnlyList<MemberInfo> members, string name)
    {
        if (members.FirstOrDefault(member => member is { IsLearner: true, IsStarted: false }) is { } unstarted)
        {
            throw new EtcdException(EtcdErrors.LearnerNotReady.Code, EtcdErrors.LearnerNotReady.Message)
            {
                Advice = $"no learner is named {name}, and learner {unstarted.IdText} has not started: start it at "
                    + string.Join(',', unstarted.PeerUrls),
            };
        }
    }

    /// <summary>
    /// Returns the ID of the one member that was found. If none was found and the text is hexadecimal, it is parsed as an ID, so
    /// that the user gets the same errors as from etcd's tools.
    /// </summary>
    private ulong Choose(IReadOnlyList<MemberInfo> members, MemberInfo[] found) => found switch
    {
        [] when text.All(char.IsAsciiHexDigit) => Parse(),
        [] => throw CommandException.BadArguments(MemberLookup.DescribeUnknown(members, text)),
        [MemberInfo only] => only.Id,
        _ => throw CommandException.BadArguments(MemberLookup.DescribeDuplicates(found)),
    };

    private ulong Parse() =>
        GoText.TryHexUInt64(text, out ulong id, out string error) ? id : throw CommandException.BadArguments(badId(error));
}
