using Quorate.Diagnostics.Text;
using Quorate.Protocol;
using Quorate.Replication.Applying;
using Quorate.Replication.Requests;

namespace Quorate.Replication.Upkeep;

/// <summary>Raises the NOSPACE alarm for this member (spec 03 §5.2). Any thread may use it.</summary>
internal sealed class NoSpaceAlarm(MemberContext local, AlarmStore alarms, Proposer proposer)
{
    private int _isRaising;

    /// <summary>Proposes the alarm, unless it is already raised or being raised. Does not wait.</summary>
    public void Raise()
    {
        if (alarms.All.Any(alarm => alarm.MemberID == local.Id && alarm.Alarm == AlarmType.Nospace)
            || Interlocked.Exchange(ref _isRaising, 1) != 0)
        {
            return;
        }

        local.Log.Warn("message exceeded backend quota; raising alarm", ("quota-size-bytes", local.QuotaBytes),
            ("quota-size", ByteSize.Format(local.QuotaBytes)), ("error", EtcdErrors.NoSpace.Message));
        _ = RaiseAsync();
    }

    private async Task RaiseAsync()
    {
        var request = new AlarmRequest
        {
            Action = AlarmRequest.Types.AlarmAction.Activate,
            MemberID = local.Id,
            Alarm = AlarmType.Nospace,
        };
        await proposer.TryProposeAsync(new InternalRaftRequest { Alarm = request }).ConfigureAwait(false);
        Volatile.Write(ref _isRaising, 0);
    }
}
