namespace Quorate.Replication.Start.Rules;

/// <summary>Why <see cref="StartRules"/> forbid a member to start on its data.</summary>
internal enum StartRefusal
{
    /// <summary><see cref="StartRules.MayOpen"/> is false. The others are results of <c>CheckData</c>.</summary>
    Fenced,
    NewerVersion,
    V2Keys,
    UnconfirmedMembers,
    LostLogEnd,
    FormerMembers,
    SpentFlag,
    ForcingRemoved,
}
