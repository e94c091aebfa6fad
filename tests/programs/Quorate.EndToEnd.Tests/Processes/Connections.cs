namespace Quorate.EndToEnd.Tests.Processes;

/// <summary>The connections of one client, to members that come and go.</summary>
public sealed class Connections : IDisposable
{
    private readonly Dictionary<ClusterMember, Connection> _byMember = [];

    public Connection To(ClusterMember member)
    {
        if (!_byMember.TryGetValue(member, out Connection? connection))
        {
            _byMember[member] = connection = new Connection(member);
        }

        return connection;
    }

    public void Dispose()
    {
        foreach (Connection connection in _byMember.Values)
        {
            connection.Dispose();
        }
    }
}
