namespace Quorate.Client.Members;

/// <summary>
/// The state to reach: a new member is a voter, and an old one is gone. The goal tells the two apart at whatever step an earlier
/// run has ended. The new member is the one at the peer URLs, or without them the one with the name.
/// </summary>
/// <param name="oldMember">The name or id of the old member; null if a member is only added.</param>
internal sealed class MemberGoal(string? oldMember, string? newName, IEnumerable<string> newPeerUrls)
{
    private ulong? _oldId;

    /// <summary>The name of the new member; null if the old one was given by its id and is gone.</summary>
    public string? Name { get; private set; } = string.IsNullOrEmpty(newName) ? null : newName;

    /// <summary>The peer URLs of the new member; empty if it adds itself.</summary>
    public IReadOnlyList<string> PeerUrls { get; set; } = [.. newPeerUrls.Select(url => url.Trim())];

    public bool IsResolved { get; private set; }

    public static MemberInfo InfoOf(MemberObservation member) =>
        new(member.Id, member.Name, member.PeerUrls, member.ClientUrls, member.IsLearner);

    public MemberObservation? OldIn(ClusterVerdict cluster) => cluster.Members.FirstOrDefault(member => member.Id == _oldId);

    public MemberObservation? NewIn(ClusterVerdict cluster) => cluster.Members.FirstOrDefault(member => member.Id != _oldId
        && (PeerUrls.Count > 0 ? IsAtNewUrls(member.PeerUrls) : member.Name == Name));

    /// <summary>Whether the new member can be in the cluster beside the old one.</summary>
    public bool FitsBeside(MemberObservation old) => PeerUrls.Count > 0 ? !IsAtNewUrls(old.PeerUrls) : old.Name != Name;

    /// <summary>Decides which member is the old one. Ids are never used again, so no later member can be taken for it.</summary>
    /// <exception cref="ArgumentException">The goal does not fit the members.</exception>
    public void Resolve(ClusterVerdict cluster)
    {
        MemberInfo[] members = [.. cluster.Members.Select(InfoOf)];
        if (members.Count(member => IsAtNewUrls(member.PeerUrls)) > 1)
        {
            throw new ArgumentException($"the peer URLs {string.Join(',', PeerUrls)} belong to several members");
        }

        if (oldMember is not null)
        {
            ResolveOld(cluster, members, oldMember);
        }

        if (NewIn(cluster) is { Name.Length: > 0 } found && Name is not null && found.Name != Name)
        {
            throw new ArgumentException($"{string.Join(',', found.PeerUrls)} is the peer URL of {found.Name}, not of {Name}. "
                + $"Choose another URL, or give {found.Name} as the name of the new member if it is that");
        }

        if (NewIn(cluster) is { IsLearner: false, ClientUrls.Count: > 0 } voter)
        {
            CheckEarlierVoter(cluster, voter);
        }

        if (members.FirstOrDefault(each => each.Name == Name && each.Id != _oldId && each.Id != NewIn(cluster)?.Id) is { } other)
        {
            throw new ArgumentException($"member {other.IdText} at {string.Join(',', other.PeerUrls)} is named {Name} already. "
                + "Choose another name, or replace that member");
        }

        IsResolved = true;
    }

    /// <summary>A new member that votes already may be the result of an earlier run, or a mistake in the arguments.</summary>
    private void CheckEarlierVoter(ClusterVerdict cluster, MemberObservation voter)
    {
        string urls = string.Join(',', voter.PeerUrls);
        if (_oldId is null && !voter.IsUp)
        {
            throw new ArgumentException($"{voter.Name} at {urls} is a voter already, but it is not up. "
                + $"To replace it at the same URL, give its ID: etcdctl member replace {voter.Id:x} --peer-urls={urls}");
        }

        // Nothing tells a promoted successor from any other voter, so one mistyped argument must not select it.
        if (_oldId is not null && (PeerUrls.Count == 0 || Name is null))
        {
            throw new ArgumentException($"{voter.Name} at {urls} is a voter already, so {oldMember} would get no successor. "
                + $"If it is the new member, continue with --name={voter.Name} --peer-urls={urls}, "
                + $"or finish with: etcdctl member remove {_oldId:x}");
        }
    }

    private void ResolveOld(ClusterVerdict cluster, MemberInfo[] members, string text)
    {
        MemberInfo[] found = MemberNames.Find(members, text);
        bool isById = MemberNames.IsId(text) || (found is [MemberInfo only] && MemberNames.IsIdOf(only, text));
        Name ??= isById ? found.FirstOrDefault(member => member.IsStarted)?.Name : text;

        // After a dead voter was removed from the usual odd number, an even number is left.
        bool hasVacancy = cluster.Voters % 2 == 0;
        bool hasJoined = hasVacancy && PeerUrls.Count == 0 && found is [{ IsLearner: true }] && found[0].Name == Name;
        MemberInfo[] candidates = isById ? found : [.. found.Where(member => !hasJoined && !IsAtNewUrls(member.PeerUrls))];
        if (candidates.Length > 1)
        {
            throw new ArgumentException(MemberNames.DescribeDuplicates(candidates));
        }

        if (candidates is [{ IsLearner: true }])
        {
            throw new ArgumentException($"{text} is a learner. It has no vote, so remove it and add another one");
        }

        _oldId = candidates.FirstOrDefault()?.Id;
        if (Name is null && PeerUrls.Count == 0)
        {
            string hint = hasVacancy ? ". To continue its replacement, also give the name of the new member" : "";
            throw new ArgumentException(_oldId is null ? MemberNames.DescribeUnknown(members, text) + hint
                : $"{text} has no name, so give the name or the peer URLs of the new member");
        }

        // Without the old member, its name or id is mistyped unless there is a sign of an earlier run.
        if (_oldId is null && NewIn(cluster) is null && !hasVacancy)
        {
            throw new ArgumentException($"{MemberNames.DescribeUnknown(members, text)}. If an earlier run has removed it, "
                + "start the new member with --join, or add it with: etcdctl member add --promote");
        }
    }

    private bool IsAtNewUrls(IReadOnlyList<string> urls) => urls.Intersect(PeerUrls, StringComparer.OrdinalIgnoreCase).Any();
}
