using System.Globalization;
using System.Text;
using System.Text.Json;
using Quorate.Mvcc.Backing;
using Quorate.Protocol;
using Quorate.Raft.Messages;
using Quorate.Storage.Schema;

namespace Quorate.Replication.Membership;

/// <summary>
/// The replicated membership in the database's buckets (spec 05 §5): members, removed ids, the cluster version and a pending
/// downgrade. Once the member runs, only the applier thread changes it; any thread may read <see cref="View"/>.
/// </summary>
internal sealed class ClusterStore
{
    /// <summary>The key of <see cref="ClusterView.DisputedLearners"/> in the bucket "cluster". Go etcd ignores it.</summary>
    private const string DisputedKey = "quorateDisputedLearners";

    /// <summary>The key of <see cref="ClusterView.Released"/> in the same bucket.</summary>
    private const string ReleasedKey = "quorateReleasedMembers";

    private readonly int _maxLearners;
    private Backend? _backend;
    private ClusterView _stored;
    private ClusterView _view;
    private IReadOnlyList<ClusterMember>? _reported;
    private ulong _ownId;

    /// <param name="backend">Null while a joining member knows the cluster only from its peers. Nothing is stored then.</param>
    public ClusterStore(ulong clusterId, Backend? backend, int maxLearners)
    {
        _maxLearners = maxLearners;
        _backend = backend;
        _view = _stored = new ClusterView(clusterId, new Dictionary<ulong, ClusterMember>(), new HashSet<ulong>(), null, null);
        if (backend is not null)
        {
            Load();
        }
    }

    public ClusterView View => Volatile.Read(ref _view);

    /// <summary>
    /// Learners that old patch releases of etcd treat as voters, because their URLs were updated by a change without the learner
    /// flag. Unlike <see cref="ClusterView.DisputedLearners"/>, this set is not stored in the database.
    /// <see cref="MembershipReplay"/> needs it as it was at each entry that it replays, so it is built only from the snapshot and
    /// those entries. Any thread may read it.
    /// </summary>
    public IReadOnlySet<ulong> LearnersCalledVoters { get; private set; } = new HashSet<ulong>();

    /// <summary>
    /// Raised with the old and the new view after an entry has changed the membership, and after a reload of the database. While
    /// the member runs, that is on the applier thread. <see cref="Adopt"/> and <see cref="SetReported"/> do not raise it.
    /// </summary>
    public event Action<ClusterView, ClusterView>? Changed;

    /// <summary>
    /// For a joining member: shows the members that its peers have reported, without storing them, until the log or a snapshot
    /// contains this member. Changes are still validated against the stored membership alone.
    /// </summary>
    public void SetReported(IReadOnlyList<ClusterMember> members, ulong ownId)
    {
        _reported = members;
        _ownId = ownId;
        Set(_stored);
    }

    /// <summary>
    /// Replaces the membership in the database by the one in a snapshot's document, which is the JSON in the snapshot file. That
    /// is needed because etcd up to 3.5 does not store the whole membership in the database (spec 05 §7).
    /// </summary>
    public void Adopt(V2Membership membership)
    {
        foreach (ulong id in _stored.Members.Keys)
        {
            _backend!.Delete(Buckets.Members, KeyOf(id));
        }

        foreach (ulong id in _stored.Removed.Except(membership.Removed))
        {
            _backend!.Delete(Buckets.MembersRemoved, KeyOf(id));
        }

        foreach (ClusterMember member in membership.Members)
        {
            Store(member);
        }

        foreach (ulong id in membership.Removed)
        {
            _backend!.Put(Buckets.MembersRemoved, KeyOf(id), [.. "removed"u8]);
        }

        if (membership.Version is { } version)
        {
            _backend!.Put(Buckets.Cluster, [.. "clusterVersion"u8], Encoding.ASCII.GetBytes(version.ToString(2) + ".0"));
        }

        Set(_stored with
        {
            Members = membership.Members.ToDictionary(member => member.Id),
            Removed = membership.Removed.ToHashSet(),
            Version = membership.Version ?? _stored.Version,
        });
    }

    /// <summary>
    /// Reads the membership again after the database was replaced, and then takes from Raft's configuration which members are
    /// learners.
    /// </summary>
    /// <param name="document">The membership in the snapshot's document, if the database may be incomplete.</param>
    internal void Reload(Backend backend, V2Membership? document, ConfState roles)
    {
        _backend = backend;
        ClusterView before = View;
        Load();
        if (document is not null)
        {
            Adopt(document);
        }

        // Keep the disputed learners (those that old patch releases of etcd take for voters) that were known before, because a
        // database that comes from a Go member does not record them.
        HashSet<ulong> disputed = [.. _stored.DisputedLearners.Union(before.DisputedLearners).Except(_stored.Removed)];
        StoreDisputed(disputed);
        _stored = _stored with { DisputedLearners = disputed };
        AdoptRoles(roles);
        Changed?.Invoke(before, View);
    }

    /// <summary>Stores each member that a configuration of Raft lists with the role that it has there.</summary>
    internal void AdoptRoles(ConfState roles)
    {
        var members = new Dictionary<ulong, ClusterMember>(_stored.Members);
        var disputed = new HashSet<ulong>(_stored.DisputedLearners);
        foreach (ClusterMember member in _stored.Sorted.Where(member => roles.Contains(member.Id)))
        {
            bool isLearner = roles.Learners.Contains(member.Id);
            if (isLearner && !member.IsLearner)
            {
                LearnersCalledVoters = new HashSet<ulong>(LearnersCalledVoters) { member.Id };
                disputed.Add(member.Id);
            }

            if (isLearner != member.IsLearner)
            {
                members[member.Id] = member with { IsLearner = isLearner };
                Store(members[member.Id]);
            }
        }

        StoreDisputed(disputed);
        Set(_stored with { Members = members, DisputedLearners = disputed });
    }

    /// <summary>
    /// Returns the error for a change that the current membership does not allow, or null. All members get the same result
    /// (spec 04 §8.6, and <see cref="LearnerAddition"/>). The client that requested the change receives the error.
    /// </summary>
    public EtcdException? Validate(ConfChange change, out ClusterMember? member, out bool isPromotion)
    {
        ClusterView view = _stored;
        member = null;
        isPromotion = false;
        if (change.Type != ConfChangeType.RemoveNode)
        {
            member = ClusterMember.FromJson(change.Context.Span, out isPromotion);
        }

        ClusterMember? known = view.Members.GetValueOrDefault(change.NodeId);
        if (view.Removed.Contains(change.NodeId))
        {
            return EtcdErrors.MemberNotFound;
        }

        switch (change.Type)
        {
            case ConfChangeType.AddNode when isPromotion:
                return known switch
                {
                    null => EtcdErrors.MemberNotFound,
                    { IsLearner: false } => EtcdErrors.MemberNotLearner,
                    _ => null,
                };
            case ConfChangeType.AddNode or ConfChangeType.AddLearnerNode:
                if (known is not null)
                {
                    return EtcdErrors.MemberExists;
                }

                if (UsesUrlOfAnother(view, member!))
                {
                    return EtcdErrors.PeerUrlsExist;
                }

                return change.Type == ConfChangeType.AddLearnerNode
                    && view.Sorted.Count(each => each.IsLearner) >= (LearnerAddition.LimitOf(change.Context.Span) ?? _maxLearners)
                    ? EtcdErrors.TooManyLearners.With("promote or remove a learner, or raise --max-learners on all members")
                    : null;
            case ConfChangeType.RemoveNode:
                if (known is null)
                {
                    return EtcdErrors.MemberNotFound;
                }

                // Without a voter there is no cluster: every member that applied the change would have to stop for good.
                return !known.IsLearner && view.Sorted.Count(each => !each.IsLearner) == 1
                    ? EtcdErrors.NotEnoughStartedMembers
                    : null;
            default:
                if (known is null)
                {
                    return EtcdErrors.MemberNotFound;
                }

                return UsesUrlOfAnother(view, member!) ? EtcdErrors.PeerUrlsExist : null;
        }
    }

    /// <summary>Applies a change that <see cref="Validate"/> has allowed.</summary>
    public void Apply(ConfChange change, ClusterMember? member, bool isPromotion)
    {
        ClusterView view = _stored, before = View;
        var members = new Dictionary<ulong, ClusterMember>(view.Members);
        var removed = new HashSet<ulong>(view.Removed);
        var disputed = new HashSet<ulong>(view.DisputedLearners);
        switch (change.Type)
        {
            case ConfChangeType.RemoveNode:
                members.Remove(change.NodeId);
                removed.Add(change.NodeId);
                disputed.Remove(change.NodeId);
                _backend!.Delete(Buckets.Members, KeyOf(change.NodeId));
                _backend.Put(Buckets.MembersRemoved, KeyOf(change.NodeId), [.. "removed"u8]);
                view = view with { Released = ReleasedMembers.After(change, view.Released) };
                StoreIds(ReleasedKey, _stored.Released, view.Released);
                break;
            case ConfChangeType.UpdateNode:
                if (member!.IsLearner)
                {
                    LearnersCalledVoters = LearnersCalledVoters.Where(id => id != change.NodeId).ToHashSet();
                    disputed.Remove(change.NodeId);
                }
                else if (members[change.NodeId].IsLearner)
                {
                    LearnersCalledVoters = new HashSet<ulong>(LearnersCalledVoters) { change.NodeId };
                    if (!view.IsAtLeast(7))
                    {
                        disputed.Add(change.NodeId);
                    }
                }

                members[change.NodeId] = members[change.NodeId] with { PeerUrls = member.PeerUrls };
                Store(members[change.NodeId]);
                break;
            default:
                members[change.NodeId] = isPromotion
                    ? members[change.NodeId] with { IsLearner = false }
                    : member! with { Id = change.NodeId, IsLearner = change.Type == ConfChangeType.AddLearnerNode };
                Store(members[change.NodeId]);
                break;
        }

        StoreDisputed(disputed);
        Set(view with { Members = members, Removed = removed, DisputedLearners = disputed });
        Changed?.Invoke(before, View);
    }

    /// <summary>Stores the name and client URLs that a member has published. Those of a removed member are ignored.</summary>
    public void SetAttributes(ulong id, string name, IReadOnlyList<string> clientUrls)
    {
        ClusterView view = _stored, before = View;
        if (view.Members.TryGetValue(id, out ClusterMember? member))
        {
            member = member with { Name = name, ClientUrls = clientUrls };
            Store(member);
            Set(view with { Members = new Dictionary<ulong, ClusterMember>(view.Members) { [id] = member } });
            Changed?.Invoke(before, View);
        }
    }

    public void SetVersion(Version version)
    {
        ClusterView view = _stored, before = View;
        _backend!.Put(Buckets.Cluster, [.. "clusterVersion"u8], Encoding.ASCII.GetBytes($"{version.Major}.{version.Minor}.0"));
        Set(view with { Version = new Version(version.Major, version.Minor) });
        Changed?.Invoke(before, View);
    }

    public void SetDowngrade(Version? target)
    {
        ClusterView view = _stored, before = View;
        string json = MemberJson.Object(writer =>
        {
            writer.WriteString("target-version", target is null ? "" : $"{target.Major}.{target.Minor}.0");
            writer.WriteBoolean("enabled", target is not null);
        });
        _backend!.Put(Buckets.Cluster, [.. "downgrade"u8], Encoding.UTF8.GetBytes(json));
        Set(view with { DowngradeTarget = target });
        Changed?.Invoke(before, View);
    }

    private void Load()
    {
        var members = new Dictionary<ulong, ClusterMember>();
        foreach ((_, byte[] value) in _backend!.ReadAll(Buckets.Members))
        {
            ClusterMember member = ClusterMember.FromJson(value);
            members[member.Id] = member;
        }

        HashSet<ulong> removed =
            [.. _backend.ReadAll(Buckets.MembersRemoved).Select(pair => ParseId(Encoding.ASCII.GetString(pair.Key)))];
        HashSet<ulong> disputed = [];
        ulong[] released = [];
        Version? version = null, target = null;
        foreach ((byte[] key, byte[] value) in _backend.ReadAll(Buckets.Cluster))
        {
            switch (Encoding.ASCII.GetString(key))
            {
                case "clusterVersion":
                    version = EtcdVersion.ParseMinor(Encoding.ASCII.GetString(value));
                    break;
                case DisputedKey:
                    disputed = [.. Encoding.ASCII.GetString(value).Split(',').Select(ParseId)];
                    break;
                case ReleasedKey:
                    released = [.. Encoding.ASCII.GetString(value).Split(',').Select(ParseId)];
                    break;
                case "downgrade":
                    using (JsonDocument document = JsonDocument.Parse(value))
                    {
                        target = document.RootElement.TryGetProperty("enabled", out JsonElement enabled) && enabled.GetBoolean()
                            ? EtcdVersion.ParseMinor(MemberJson.String(document.RootElement, "target-version"))
                            : null;
                    }

                    break;
            }
        }

        Set(new ClusterView(_stored.ClusterId, members, removed, version, target)
        {
            DisputedLearners = disputed,
            Released = released,
        });
    }

    private void StoreDisputed(HashSet<ulong> disputed) =>
        StoreIds(DisputedKey, _stored.DisputedLearners.Order(), [.. disputed.Order()]);

    /// <summary>
    /// Stores a list of ids if it has changed. An empty one is stored by deleting the key, so most databases never have it, and
    /// stay the same as etcd's.
    /// </summary>
    private void StoreIds(string name, IEnumerable<ulong> before, IReadOnlyList<ulong> after)
    {
        if (after.SequenceEqual(before))
        {
            return;
        }

        byte[] key = Encoding.ASCII.GetBytes(name);
        if (after.Count == 0)
        {
            _backend!.Delete(Buckets.Cluster, key);
        }
        else
        {
            string ids = string.Join(',', after.Select(id => id.ToString("x")));
            _backend!.Put(Buckets.Cluster, key, Encoding.ASCII.GetBytes(ids));
        }
    }

    private void Store(ClusterMember member) => _backend!.Put(Buckets.Members, KeyOf(member.Id), member.ToJson());

    private void Set(ClusterView view)
    {
        _stored = view;
        if (_reported is { } assumed)
        {
            if (view.Members.ContainsKey(_ownId))
            {
                _reported = null;
            }
            else
            {
                view = view with
                {
                    Members = assumed.Where(member => !view.Removed.Contains(member.Id)).Concat(view.Sorted)
                        .GroupBy(member => member.Id).ToDictionary(same => same.Key, same => same.Last()),
                };
            }
        }

        Volatile.Write(ref _view, view);
    }

    private static bool UsesUrlOfAnother(ClusterView view, ClusterMember member) =>
        view.Sorted.Any(each => each.Id != member.Id && each.IsAtAnyOf(member.PeerUrls));

    private static ulong ParseId(string hex) => ulong.Parse(hex, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture);

    private static byte[] KeyOf(ulong id) => Encoding.ASCII.GetBytes(id.ToString("x"));
}
