using Google.Protobuf;
using Quorate.Admin.Plans;

namespace Quorate.Tools.Plans;

/// <summary>A backup as the source of past revisions. Only etcdutl contains the code that reads one.</summary>
internal interface IBackupSource
{
    void ListChanges(ByteString prefix, RevisionOrTime start, RevisionOrTime end, ChangesOutput output);

    /// <summary>
    /// Finds the state in the backup that an undo is to go back to. It also returns flags for a suggested command line, which
    /// select the same part of the backup again.
    /// </summary>
    /// <exception cref="OtherClusterException">The backup is of another cluster, and the flags do not allow that.</exception>
    Task<(UndoTargetState Target, string[] Flags)> FindTargetAsync(LivePrefixClient live, RequestedUndoTarget choice,
        PlanOutput output,
        CancellationToken cancellation);
}
