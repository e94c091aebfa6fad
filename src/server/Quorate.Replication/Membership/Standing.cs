namespace Quorate.Replication.Membership;

/// <summary>What one member knows about another.</summary>
internal enum Standing
{
    /// <summary>It does not know the id: the other one was removed, or added by an entry that it has not applied.</summary>
    Unlisted,

    /// <summary>The other one is a member, and is not known to have run.</summary>
    Added,

    /// <summary>The other one has published itself, so it may have voted and acknowledged entries.</summary>
    Started,

    Removed,
}
