using System.IO.Hashing;
using Quorate.Raft.Log;
using Quorate.Raft.Messages;
using Quorate.Raft.Replication;
using static Quorate.Raft.Verification.Invariant;

namespace Quorate.Simulation.Cluster;

/// <summary>
/// Checks Raft's safety invariants over a whole run, including processes that have crashed. Each Raft node is inspected after
/// each step, and its votes and acknowledgements are taken from its messages. The codes in parentheses, such as (N1), are the
/// numbers of the invariants in spec 08 §20.4.
/// </summary>
internal sealed class Invariants(ClusterOfMachines cluster)
{
    private readonly Dictionary<ulong, ulong> _leaders = [];
    private readonly SortedDictionary<ulong, ulong> _committedBy = [];
    private readonly Dictionary<ulong, ulong> _committed = [];
    private readonly Dictionary<(ulong Index, ulong Term), (ulong Hash, ulong TermBefore)> _entries = [];
    private readonly Dictionary<UInt128, ulong> _requests = [];
    private readonly Dictionary<ulong, ConfState> _configurations = [];
    private readonly Dictionary<(ulong Member, ulong Term), ulong> _votes = [];
    private readonly Dictionary<ulong, (ulong Term, ulong Index)> _acknowledged = [];
    private readonly HashSet<ulong> _removed = [];
    private readonly Dictionary<int, PreviousState> _previousStates = [];
    private readonly List<RaftNode> _lostCores = [];

    /// <summary>
    /// Raised each time a member's Raft node has been checked, so that subscribers can run their own checks on it.
    /// </summary>
    public event Action<Machine, RaftNode>? Checked;

    public int Elections => _leaders.Count;

    /// <summary>The highest index that any member has applied. No acknowledged write has a higher index.</summary>
    public ulong HighestApplied { get; private set; }

    /// <summary>The highest log index of any configuration change that has appeared in any member's Raft log.</summary>
    public ulong LastChange { get; private set; }

    /// <summary>Whether any member has applied the removal of the member with this id.</summary>
    public bool WasRemoved(ulong id) =>
        _removed.Contains(id) || cluster.Machines.Any(machine => machine.Member?.Cluster.Removed.Contains(id) == true);

    /// <summary>
    /// Fails the simulation if a member sends a vote or acknowledges log entries after losing its disk. Such a member no longer
    /// knows its earlier votes and log entries.
    /// </summary>
    public static void SentWithoutData(Message message) =>
        Require(message.Reject || message.Type is not (MessageType.VoteResp or MessageType.AppResp),
            $"{message.From:x} has lost its disk, and sends {message.Type} under its old id");

    /// <summary>
    /// Checks that a member votes only once per term, even across crashes (invariant N8 of spec 08). Also records which log
    /// entries the member has acknowledged, to check after a restart that it still has them.
    /// </summary>
    public void Sent(Message message)
    {
        if (message.Type is MessageType.Vote || (message.Type == MessageType.VoteResp && !message.Reject))
        {
            ulong vote = message.Type == MessageType.Vote ? message.From : message.To;
            Require(_votes.TryAdd((message.From, message.Term), vote) || _votes[(message.From, message.Term)] == vote,
                $"{message.From:x} votes for two members in term {message.Term}: "
                + $"{_votes[(message.From, message.Term)]:x} and {vote:x}");
        }
        else if (message.Type == MessageType.AppResp && !message.Reject)
        {
            (ulong term, ulong index) = _acknowledged.GetValueOrDefault(message.From);
            _acknowledged[message.From] = (Math.Max(term, message.Term), message.Term > term ? message.Index
                : Math.Max(index, message.Index));
        }
    }

    /// <summary>Checks the invariants against the current state of a member's Raft node.</summary>
    public void Check(Machine machine, RaftNode core)
    {
        if (!_previousStates.TryGetValue(machine.Number, out PreviousState? last) || last.Core != core)
        {
            _previousStates[machine.Number] = last = new PreviousState(core);
            CheckAcknowledged(core);
        }

        RaftLog log = core.LogEntries;
        Require(log.Applied <= log.Applying && log.Applying <= log.Committed && log.Committed <= log.LastIndex,
            $"{core.Id:x}: applied {log.Applied}, applying {log.Applying}, committed {log.Committed} "
            + $"and last {log.LastIndex} are out of order");
        Require(core.Term >= last.Term && log.Committed >= last.Committed, $"{core.Id:x}: term or commit index falls");
        CheckEntries(core, last);
        CheckCommitted(core, last);
        CheckConfiguration(core, last);
        switch (core.Role)
        {
            case RaftRole.Leader:
                CheckLeader(core, last);
                break;
            case RaftRole.Candidate or RaftRole.PreCandidate:
                CheckCandidate(core);
                break;
        }

        if (machine.Member!.Cluster.Removed is var removed && removed.Count > _removed.Count)
        {
            _removed.UnionWith(removed);
        }

        HighestApplied = Math.Max(HighestApplied, log.Applied);
        last.Take(core);
        Checked?.Invoke(machine, core);
    }

    /// <summary>
    /// Records that a member has lost its disk. If it was a voter, the log entries that it had acknowledged still count towards a
    /// majority. If it was a learner, its acknowledgements are forgotten, because its member id may be used again.
    /// </summary>
    public void LostDisk(RaftNode core)
    {
        _lostCores.Add(core);
        if (!_configurations.Values.Any(configuration => configuration.Voters.Contains(core.Id)))
        {
            _acknowledged.Remove(core.Id);
        }
    }

    /// <summary>
    /// Checks that after a restart, a member still has the term and the log entries that it acknowledged (invariant N9 of spec
    /// 08).
    /// </summary>
    private void CheckAcknowledged(RaftNode core)
    {
        (ulong term, ulong index) = _acknowledged.GetValueOrDefault(core.Id);
        Require(core.Term >= term, $"{core.Id:x} answered in term {term} and starts again in term {core.Term}");
        Require(core.Term > term || core.LogEntries.LastIndex >= index,
            $"{core.Id:x} acknowledged entry {index} and starts again with {core.LogEntries.LastIndex}");
    }

    /// <summary>
    /// Checks Raft's log matching property (invariant N3 of spec 08). If two logs have an entry with the same index and term, the
    /// two entries must be equal, and the entries at the previous index must have the same term.
    /// </summary>
    private void CheckEntries(RaftNode core, PreviousState last)
    {
        RaftLog log = core.LogEntries;
        for (ulong index = log.LastIndex; index > log.CompactedIndex; index--)
        {
            Entry entry = log[index];
            if (last.Terms.TryGetValue(index, out ulong known) && known == entry.Term)
            {
                return;
            }

            last.Terms[index] = entry.Term;
            LastChange = entry.Type == EntryType.Normal ? LastChange : Math.Max(LastChange, index);
            var content = (XxHash3.HashToUInt64(entry.Data.Span, (long)entry.Type), log.TermAt(index - 1)!.Value);
            Require(_entries.TryAdd((index, entry.Term), content) || _entries[(index, entry.Term)] == content,
                $"{core.Id:x} has another entry {index}@{entry.Term} than others");
        }
    }

    /// <summary>
    /// Checks that all members commit the same entries (invariant N5 of spec 08), and that no request is committed twice. Also
    /// checks that a leader commits an entry only when a majority has it on disk (invariant N7).
    /// </summary>
    private void CheckCommitted(RaftNode core, PreviousState last)
    {
        RaftLog log = core.LogEntries;
        if (log.Committed == last.Committed)
        {
            return;
        }

        for (ulong index = Math.Max(last.Committed + 1, log.FirstIndex); index <= log.Committed; index++)
        {
            ulong term = log.TermAt(index)!.Value;
            Require(_committed.TryAdd(index, term) || _committed[index] == term,
                $"{core.Id:x} commits {index}@{term}, others committed it in term {_committed[index]}");
            if (log[index] is { Type: EntryType.Normal, Data.Length: > 0 } entry)
            {
                // Each request contains a unique id, so equal data means that the same request was committed twice.
                UInt128 request = XxHash128.HashToUInt128(entry.Data.Span);
                Require(_requests.TryAdd(request, index) || _requests[request] == index,
                    $"a request is committed twice: at {_requests[request]} and at {index}");
            }
        }

        _committedBy[core.Term] = Math.Max(_committedBy.GetValueOrDefault(core.Term), log.Committed);
        if (core.Role != RaftRole.Leader || !last.Leads || last.Term != core.Term)
        {
            return;
        }

        ulong own = log.TermAt(log.Committed) ?? core.Term;
        Require(own == core.Term, $"leader {core.Id:x} of term {core.Term} commits {log.Committed}@{own} by counting");

        // Since the last check, the leader may have removed a voter, committed this entry, and then added a voter. So also accept
        // a majority of the voters that are in both the old and the new configuration.
        ulong[] kept = [.. last.Configuration.Voters.Intersect(core.ConfState.Voters)];
        Require(IsDurable(core.ConfState, core.Term, log.Committed, own)
            || IsDurable(last.Configuration, core.Term, log.Committed, own)
            || (kept.Length > 0 && IsDurable(ConfState.Empty with { Voters = kept }, core.Term, log.Committed, own)),
            $"leader {core.Id:x} commits {log.Committed}@{own} without a majority that has it on disk");
    }

    private bool IsDurable(ConfState configuration, ulong leading, ulong index, ulong term)
    {
        bool Has(ulong voter) => cluster.Machines.Select(machine => machine.Core).Concat(_lostCores).Any(core => core?.Id == voter
            && (core.LogEntries.Durable >= index
                ? core.LogEntries.CompactedIndex >= index || core.LogEntries.TermAt(index) == term
                // A log entry can be on disk before the voter's Raft node is told so. So also count a voter that has acknowledged
                // the entry to the leader.
                : _acknowledged.GetValueOrDefault(voter) is var (inTerm, upTo) && inTerm == leading && upTo >= index));
        IReadOnlyList<ulong> voters = configuration.Voters;
        return voters.Count == 0 || voters.Count(Has) > voters.Count / 2;
    }

    /// <summary>
    /// Checks that members with the same applied index have the same Raft configuration (invariant N10 of spec 08).
    /// </summary>
    private void CheckConfiguration(RaftNode core, PreviousState last)
    {
        ulong applied = core.LogEntries.Applied;
        if (applied != last.Applied && core.LogEntries.PendingSnapshot is null)
        {
            ConfState configuration = core.ConfState;
            Require(_configurations.TryAdd(applied, configuration) || _configurations[applied].Equals(configuration),
                $"after entry {applied} {core.Id:x} has the configuration {configuration}, others {_configurations[applied]}");
        }
    }

    /// <summary>
    /// Checks invariants N1, N2, N4, N10 and N12 of spec 08, in this order: a leader is the only one in its term, only appends to
    /// its log, has all committed entries, has at most one pending configuration change, and keeps each follower's match index
    /// below that follower's next index.
    /// </summary>
    private void CheckLeader(RaftNode core, PreviousState last)
    {
        RaftLog log = core.LogEntries;
        bool isNew = !last.Leads || last.Term != core.Term;
        Require(_leaders.TryAdd(core.Term, core.Id) || _leaders[core.Term] == core.Id,
            $"term {core.Term} has two leaders: {_leaders[core.Term]:x} and {core.Id:x}");
        Require(isNew || (log.LastIndex >= last.LastIndex && (log.TermAt(last.LastIndex) ?? last.LastTerm) == last.LastTerm),
            $"leader {core.Id:x} changes its own log");
        if (isNew)
        {
            ulong before = _committedBy.Where(pair => pair.Key < core.Term).Select(pair => pair.Value).DefaultIfEmpty().Max();
            Require(before <= log.CompactedIndex || !_committed.TryGetValue(before, out ulong term) || log.TermAt(before) == term,
                $"leader {core.Id:x} of term {core.Term} lacks entry {before}, which was committed before");
        }

        if (isNew || log.LastIndex != last.LastIndex)
        {
            CheckPendingChanges(core);
        }

        foreach ((ulong id, MemberProgress progress) in core.Status().Progress)
        {
            Require(progress.Match < progress.Next,
                $"leader {core.Id:x} sends {progress.Next} to {id:x}, which has {progress.Match}");
        }
    }

    /// <summary>A leader accepts a configuration change only after it has applied the previous ones.</summary>
    private static void CheckPendingChanges(RaftNode core)
    {
        RaftLog log = core.LogEntries;
        int pending = 0;
        for (ulong index = Math.Max(log.Applied + 1, log.FirstIndex); index <= log.LastIndex; index++)
        {
            if (log[index].Type != EntryType.Normal)
            {
                Require(++pending == 1 || log[index].Term != core.Term,
                    $"leader {core.Id:x} takes change {index} of the configuration while another one is not applied");
            }
        }
    }

    /// <summary>
    /// A candidate must have applied all committed configuration changes and snapshots. Otherwise it could count the votes of
    /// removed members (spec 08 §5.2).
    /// </summary>
    private static void CheckCandidate(RaftNode core)
    {
        RaftLog log = core.LogEntries;
        Require(log.PendingSnapshot is null, $"{core.Id:x} stands for election with a snapshot that it has not installed");
        for (ulong index = Math.Max(log.Applied + 1, log.FirstIndex); index <= log.Committed; index++)
        {
            Require(log[index].Type == EntryType.Normal,
                $"{core.Id:x} stands for election without having applied change {index} of the configuration");
        }
    }

    private sealed class PreviousState(RaftNode core)
    {
        public RaftNode Core => core;

        /// <summary>Maps the index of each Raft log entry that was already checked to the entry's term.</summary>
        public Dictionary<ulong, ulong> Terms { get; } = [];

        public ulong Term { get; private set; }

        public bool Leads { get; private set; }

        public ulong Committed { get; private set; }

        public ulong Applied { get; private set; }

        public ulong LastIndex { get; private set; }

        public ulong LastTerm { get; private set; }

        public ConfState Configuration { get; private set; } = core.ConfState;

        public void Take(RaftNode node)
        {
            (Term, Leads, Committed) = (node.Term, node.Role == RaftRole.Leader, node.LogEntries.Committed);
            (LastIndex, LastTerm) = (node.LogEntries.LastIndex, node.LogEntries.LastTerm);
            if (Applied != node.LogEntries.Applied)
            {
                Applied = node.LogEntries.Applied;
                Configuration = node.ConfState;
            }
        }
    }
}
