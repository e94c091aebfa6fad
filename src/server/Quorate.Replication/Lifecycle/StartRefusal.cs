namespace Quorate.Replication.Lifecycle;

/// <summary>Why <see cref="StartRules"/> forbid a member to start on its data.</summary>
internal enum StartRefusal
{
    Fenced,
    NewerVersion,
    V2Keys,
    UnconfirmedMembers,
    LostLogEnd,
    FormerMembers,
    SpentFlag,
    ForcingRemoved,
}
