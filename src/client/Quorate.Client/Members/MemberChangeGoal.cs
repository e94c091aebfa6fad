namespace Quorate.Client.Members;

/// <summary>
/// The state that a change of membership should reach: a new member is a voter, and an old one is gone. This class identifies the
/// two in the list of members, at whatever step an earlier run was interrupted. The new member is the one with the given peer
/// URLs or, if none were given, the one with the given name.
/// </summary>
/// <param name="oldMember">The name or id of the old member; null if a member is only added.</param>
internal sealed class MemberChangeGoal(string? oldMember, string? newName, IEnumerable<string> newPeerUrls)
{
    private ulong? _oldId;

    /// <summary>
    /// The name of the new member. If none was given, <c>Resolve</c> takes the old member's name. It stays null if there is no
    /// such name, as when a member is only added, or the old one was given by its id and is gone.
    /// </summary>
    public string? Name { get; private set; } = string.IsNullOrEmpty(newName) ? null : newName;

    /// <summary>The peer URLs of the new member; empty if it will add itself, by starting with <c>etcd --join</c>.</summary>
    public IReadOnlyList<string> PeerUrls { get; set; } = [.. newPeerUrls.Select(url => url.Trim())];

    public bool IsResolved { get; private set; }

    public static MemberInfo InfoOf(MemberObservation member) =>
        new(member.Id, member.Name, member.PeerUrls, member.ClientUrls, member.IsLearner);

    public MemberObservation? OldIn(ClusterVerdict cluster) => cluster.Members.FirstOrDefault(member => member.Id == _oldId);

    public MemberObservation? NewIn(ClusterVerdict cluster) => cluster.Members.FirstOrDefault(member => member.Id != _oldId
        && (PeerUrls.Count > 0 ? IsAtNewUrls(member.PeerUrls) : member.Name == Name));

    /// <summary>
    /// Whether the new member can be added while the old one is still in the cluster. That needs different peer URLs or, if no
    /// URLs were given, a different name.
    /// </summary>
    public bool FitsBeside(MemberObservation old) => PeerUrls.Count > 0 ? !IsAtNewUrls(old.PeerUrls) : old.Name != Name;

    /// <summary>
    /// Checks the arguments against the current members, and remembers the old member's id. Ids are never used again, so a later
    /// member with the same name cannot be mistaken for the old one.
    /// </summary>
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
                + $"Choose another URL, or, if {found.Name} is the new member, give its name");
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

    /// <summary>
    /// Validates the arguments if the new member is already a voter. That can be the result of an interrupted earlier run, but
    /// also of a mistake in the arguments.
    /// </summary>
    private void CheckEarlierVoter(ClusterVerdict cluster, MemberObservation voter)
    {
        string urls = string.Join(',', voter.PeerUrls);
        if (_oldId is null && !voter.IsUp)
        {
            throw new ArgumentException($"{voter.Name} at {urls} is a voter already, but it is not up. "
                + $"To replace it at the same URL, give its ID: etcdctl member replace {voter.Id:x} --peer-urls={urls}");
        }

        // A successor that an earlier run has promoted looks like any other voter. So while the old member is still in the
        // cluster, require both the successor's name and its peer URLs. Without that rule, one mistyped argument could select an
        // unrelated voter, and the old member would be removed without a replacement.
        if (_oldId is not null && (PeerUrls.Count == 0 || Name is null))
        {
            throw new ArgumentException($"{voter.Name} at {urls} is a voter already, so {oldMember} would get no successor. "
                + $"If it is the new member, continue with --name={voter.Name} --peer-urls={urls}, "
                + $"or finish with: etcdctl member remove {_oldId:x}");
        }
    }

    private void ResolveOld(ClusterVerdict cluster, MemberInfo[] members, string text)
    {
        MemberInfo[] found = MemberLookup.Find(members, text);
        bool isById = MemberLookup.IsId(text) || (found is [MemberInfo only] && MemberLookup.IsIdOf(only, text));
        Name ??= isById ? found.FirstOrDefault(member => member.IsStarted)?.Name : text;

        // Clusters usually have an odd number of voters, so an even number suggests that an earlier run has already removed the
        // old one.
        bool hasVacancy = cluster.Voters % 2 == 0;
        bool hasJoined = hasVacancy && PeerUrls.Count == 0 && found is [{ IsLearner: true }] && found[0].Name == Name;
        MemberInfo[] candidates = isById ? found : [.. found.Where(member => !hasJoined && !IsAtNewUrls(member.PeerUrls))];
        if (candidates.Length > 1)
        {
            throw new ArgumentException(MemberLookup.DescribeDuplicates(candidates));
        }

        if (candidates is [{ IsLearner: true }])
        {
            throw new ArgumentException($"{text} is a learner. It has no vote, so remove it and add another one");
        }

        _oldId = candidates.FirstOrDefault()?.Id;
        if (Name is null && PeerUrls.Count == 0)
        {
            string hint = hasVacancy ? ". To continue its replacement, also give the name of the new member" : "";
            throw new ArgumentException(_oldId is null ? MemberLookup.DescribeUnknown(members, text) + hint
                : $"{text} has no name, so give the name or the peer URLs of the new member");
        }

        // The old member is not in the cluster. If the new member is not there either, and the number of voters is odd, nothing
        // suggests that an earlier run has removed the old one, so assume that its name or id is mistyped.
        if (_oldId is null && NewIn(cluster) is null && !hasVacancy)
        {
            throw new ArgumentException($"{MemberLookup.DescribeUnknown(members, text)}. If an earlier run has removed it, "
                + "start the new member with --join, or add it with: etcdctl member add --promote");
        }
    }

    private bool IsAtNewUrls(IReadOnlyList<string> urls) => urls.Intersect(PeerUrls, StringComparer.OrdinalIgnoreCase).Any();
}
