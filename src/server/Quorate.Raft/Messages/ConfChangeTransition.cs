using System.ComponentModel;

namespace Quorate.Raft;

/// <summary>Whether a <see cref="ConfChangeV2"/> uses a joint configuration, and who ends it.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public enum ConfChangeTransition
{
    Auto = 0,
    JointImplicit = 1,
    JointExplicit = 2,
}
