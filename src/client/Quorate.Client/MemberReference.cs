using Quorate.Client.Members;
using Quorate.Protocol;

namespace Quorate.Client;

/// <summary>
/// A member that a caller has given by its name, or by its id in hexadecimal. The id is looked up once, so a repeated request
/// cannot hit a later member of the same name.
/// </summary>
internal sealed class MemberReference
{
    private readonly string _text;
    private ulong? _id;

    public MemberReference(string member)
    {
        ArgumentException.ThrowIfNullOrEmpty(member);
        _text = member;
        _id = MemberLookup.IsId(member) ? MemberLookup.ParseId(member) : null;
    }

    /// <exception cref="EtcdException">No member matches (<see cref="EtcdErrorKind.MemberNotFound"/>).</exception>
    /// <exception cref="ArgumentException">Several members have the name.</exception>
    public async Task<ulong> FindAsync(EtcdClient client, CancellationToken cancellation)
    {
        if (_id is { } known)
        {
            return known;
        }

        IReadOnlyList<MemberInfo> members = await client.ListMembersAsync(cancellation).ConfigureAwait(false);
        return _id ??= Choose(members, MemberLookup.Find(members, _text));
    }

    /// <summary>
    /// Returns the id of a member to promote. A learner can have the name of the voter that it is to replace, so learners are
    /// preferred among the members that match.
    /// </summary>
    /// <param name="waits">
    /// Whether the caller will retry. If so, and no learner matches, a learner that has not started causes the error
    /// LearnerNotReady, because it has no name yet and may turn out to be the one that is meant.
    /// </param>
    /// <inheritdoc cref="FindAsync" path="/exception"/>
    public async Task<ulong> FindLearnerAsync(EtcdClient client, bool waits, CancellationToken cancellation)
    {
        if (_id is { } known)
        {
            return known;
        }

        IReadOnlyList<MemberInfo> members = await client.ListMembersAsync(cancellation).ConfigureAwait(false);
        MemberInfo[] found = MemberLookup.Find(members, _text), learners = [.. found.Where(member => member.IsLearner)];
        if (waits && learners.Length == 0 && !found.Any(member => MemberLookup.IsIdOf(member, _text)))
        {
            ThrowIfLearnerIsUnstarted(members, _text);
        }

        return _id ??= Choose(members, learners.Length > 0 ? learners : found);
    }

    public static void ThrowIfLearnerIsUnstarted(IReadOnlyList<MemberInfo> members, string name)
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

    private ulong Choose(IReadOnlyList<MemberInfo> members, MemberInfo[] found) => found switch
    {
        [] => throw new EtcdException(EtcdErrors.MemberNotFound.Code, EtcdErrors.MemberNotFound.Message)
        {
            Advice = MemberLookup.DescribeUnknown(members, _text),
        },
        [MemberInfo only] => only.Id,
        _ => throw new ArgumentException(MemberLookup.DescribeDuplicates(found)),
    };
}
