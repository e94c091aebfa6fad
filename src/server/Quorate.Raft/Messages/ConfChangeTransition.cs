namespace Quorate.Raft.Messages;

/// <summary>Whether a <see cref="ConfChangeV2"/> uses a joint configuration, and who ends it.</summary>
internal enum ConfChangeTransition
{
    Auto = 0,
    JointImplicit = 1,
    JointExplicit = 2,
}
