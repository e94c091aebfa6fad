using Quorate.Replication.Context;
using Quorate.Replication.Membership;

namespace Quorate.Replication.Applying;

/// <summary>
/// Reports that this member has skipped a log entry which it cannot read, until an operator deletes the record. The member keeps
/// serving, because all members may have skipped the same entry, and must not all stop for it.
/// </summary>
internal sealed class SkippedEntryRecord
{
    private readonly MemberContext _local;
    private readonly MarkerFile _file;

    public SkippedEntryRecord(MemberContext local)
    {
        (_local, _file) = (local, local.Options.Record.SkippedEntry);
        if (_file.Exists)
        {
            Report(isStored: true);
        }
    }

    public void Add(ulong index)
    {
        _local.Log.Error("ignored a request that cannot be read", ("index", index));
        Report(_file.Exists || _local.Log.TryStore("failed to record a skipped entry", () => _file.Write($"{index}")));
    }

    private void Report(bool isStored) => _local.Findings.Report("skipped-entry",
        [new Concern(ConcernKind.EntrySkipped, _local.Id, $"{_local.Options.Name} has skipped a log entry that it cannot read, "
            + "so it may lack a write. Replace it, unless all members have skipped that entry. To end this report, delete "
            + _file.Path)],
        holds: _ => !isStored || _file.Exists);
}
