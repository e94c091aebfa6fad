using Quorate.Admin.Undo;
using Quorate.Protocol.KeyValues;

namespace Quorate.Admin.Moving;

/// <summary>A key that is copied or renamed, and its destination.</summary>
/// <param name="Now">The destination as it is; null if it does not exist.</param>
/// <param name="Then">The destination as it will be.</param>
internal sealed record MovedKey(KeyValue Source, KeyValue? Now, KeyValue Then)
{
    /// <summary>Whether the destination already has the value and the lease, as after an interrupted run.</summary>
    public bool IsCopied => Now?.Value == Then.Value && Now.Lease == Then.Lease;

    /// <summary>Writes the destination, provided that the source still has that value.</summary>
    public UndoStep Copy => new(Now is null ? UndoAction.Create : UndoAction.Update, Now, Then) { Guard = Source };

    /// <summary>Deletes the source, provided that the destination is still as it was read.</summary>
    public UndoStep Deletion => new(UndoAction.Delete, Source, null) { Guard = Now ?? Then };

    /// <summary>The steps that a plan has for this key.</summary>
    public IEnumerable<UndoStep> Steps(bool isRename) => (IsCopied, isRename) switch
    {
        (false, false) => [Copy],
        (false, true) => [Copy, Deletion],
        (true, true) => [Deletion],
        _ => [],
    };

    /// <summary>Whether somebody has written the source after a revision, or another value to the destination.</summary>
    public bool HasChangedAfter(long revision) => Source.ModRevision > revision || (!IsCopied && Now?.ModRevision > revision);
}
