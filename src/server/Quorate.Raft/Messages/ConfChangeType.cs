namespace Quorate.Raft.Messages;

/// <summary>The kinds of configuration changes.</summary>
internal enum ConfChangeType
{
    AddNode = 0,
    RemoveNode = 1,
    UpdateNode = 2,
    AddLearnerNode = 3,
}
