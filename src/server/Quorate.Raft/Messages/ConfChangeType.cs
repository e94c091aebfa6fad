namespace Quorate.Raft;

/// <summary>The kinds of configuration changes.</summary>
public enum ConfChangeType
{
    AddNode = 0,
    RemoveNode = 1,
    UpdateNode = 2,
    AddLearnerNode = 3,
}
