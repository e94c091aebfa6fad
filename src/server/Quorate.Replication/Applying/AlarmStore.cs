using Google.Protobuf;
using Quorate.Mvcc.Backing;
using Quorate.Protocol;
using Quorate.Storage.Files;
using Quorate.Storage.Schema;

namespace Quorate.Replication.Applying;

/// <summary>
/// The replicated set of raised alarms (spec 03 §4.1). Only the applier thread changes it; any thread may read <see cref="All"/>.
/// </summary>
internal sealed class AlarmStore
{
    /// <summary>
    /// The user name in the log entries of alarms that a member raises by itself. It is not stored with the alarm, and only
    /// serves to set <see cref="IsAutomatic"/>.
    /// </summary>
    public const string AutomaticUser = "quorate-member";

    /// <summary>
    /// The pseudo member id of the NOSPACE alarm that is raised when the data fills a member's memory: "memory" in ASCII. All
    /// members hold the same data, so this alarm belongs to no particular member, and any member can disarm it.
    /// </summary>
    public const ulong MemoryId = 0x6d656d6f7279;

    private readonly Backend _backend;
    private readonly ulong _id;
    private readonly NumberFile? _automatic;
    private AlarmMember[] _alarms = [];
    private volatile bool _isAutomatic;

    /// <param name="automatic">Stores <see cref="IsAutomatic"/>, for which etcd's database has no place.</param>
    public AlarmStore(Backend backend, ulong id = 0, NumberFile? automatic = null)
    {
        (_backend, _id, _automatic) = (backend, id, automatic);
        _isAutomatic = automatic?.Read() is [1];
        Reload();
    }

    public IReadOnlyList<AlarmMember> All => Volatile.Read(ref _alarms);

    /// <summary>Whether a NOSPACE alarm is raised. Requests that need space are then refused.</summary>
    public bool HasNoSpace { get; private set; }

    /// <summary>Whether the NOSPACE alarm for a full memory is raised, which has the <see cref="MemoryId"/>.</summary>
    public bool HasNoMemory { get; private set; }

    public bool HasCorrupt { get; private set; }

    /// <summary>
    /// Whether the NOSPACE alarm with this member's id was raised by the member itself, and not also by an operator. Only then
    /// may the member disarm it by itself. It already becomes true when the member proposes the alarm.
    /// </summary>
    public bool IsAutomatic => _isAutomatic;

    public static bool IsOfMemory(AlarmMember alarm) => alarm is { MemberID: MemoryId, Alarm: AlarmType.Nospace };

    public void SetAutomatic(bool value)
    {
        if (value != _isAutomatic)
        {
            _automatic?.Write([value ? 1 : 0]);
            _isAutomatic = value;
        }
    }

    public void Reload() => Set([.. _backend.ReadAll(Buckets.Alarm).Select(pair => AlarmMember.Parser.ParseFrom(pair.Key))]);

    public AlarmResponse Apply(AlarmRequest request, string? user)
    {
        var response = new AlarmResponse();
        var alarm = new AlarmMember { MemberID = request.MemberID, Alarm = request.Alarm };
        if (request is { Alarm: AlarmType.Nospace, Action: not AlarmRequest.Types.AlarmAction.Get } && request.MemberID == _id)
        {
            SetAutomatic(request.Action == AlarmRequest.Types.AlarmAction.Activate && user == AutomaticUser
                && (_isAutomatic || !All.Contains(alarm)));
        }

        switch (request.Action)
        {
            case AlarmRequest.Types.AlarmAction.Get:
                response.Alarms.AddRange(All.Where(each => request.Alarm == AlarmType.None || each.Alarm == request.Alarm));
                break;
            case AlarmRequest.Types.AlarmAction.Activate when request.Alarm != AlarmType.None:
                if (!All.Contains(alarm))
                {
                    _backend.Put(Buckets.Alarm, alarm.ToByteArray(), []);
                    Set([.. All, alarm]);
                }

                response.Alarms.Add(alarm);
                break;
            case AlarmRequest.Types.AlarmAction.Deactivate when request.Alarm != AlarmType.None && All.Contains(alarm):
                _backend.Delete(Buckets.Alarm, alarm.ToByteArray());
                Set([.. All.Where(each => !each.Equals(alarm))]);
                response.Alarms.Add(alarm);
                break;
        }

        return response;
    }

    private void Set(AlarmMember[] alarms)
    {
        Volatile.Write(ref _alarms, alarms);
        HasNoSpace = alarms.Any(alarm => alarm.Alarm == AlarmType.Nospace);
        HasNoMemory = alarms.Any(IsOfMemory);
        HasCorrupt = alarms.Any(alarm => alarm.Alarm == AlarmType.Corrupt);
    }
}
