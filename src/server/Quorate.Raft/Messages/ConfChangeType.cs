using System.ComponentModel;

namespace Quorate.Raft;

/// <summary>The kinds of configuration changes.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public enum ConfChangeType
{
    AddNode = 0,
    RemoveNode = 1,
    UpdateNode = 2,
    AddLearnerNode = 3,
}
