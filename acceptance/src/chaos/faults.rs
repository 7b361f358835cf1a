//! The faults of members. Each ends by itself, and leaves a cluster of three running members.

use std::fs;
use std::net::TcpStream;
use std::os::unix::fs::symlink;
use std::os::unix::net::UnixStream;
use std::sync::atomic::Ordering;
use std::thread::{self, sleep};
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use rustix::net::sockopt::socket_peercred;

use super::command::pause;
use super::event::{Fault, Place, PointKind};
use super::fleet::{POOL, Unit};
use super::site::{Site, eventually, operators_socket};
use super::{SECOND, lock};
use crate::lab::{Disk, Member, cluster, containers};
use crate::process::in_network;

impl Site {
    pub(super) fn suffer(&self, fault: Fault, place: Place, time: Duration) -> Result<()> {
        let _only_fault = lock(&self.fault);
        let index = self.index_of(place);
        let hit = if fault == Fault::Blackout {
            0..self.machines.len()
        } else {
            index..index + 1
        };
        let _busy = Vec::from_iter(self.machines[hit].iter().map(|machine| lock(&machine.busy)));
        let member = self.member(index);
        self.journal
            .note(&format!("{fault:?} of {} begins.", member.name()));
        match fault {
            Fault::PowerCut => self.allowing_failover(index, || self.cut_power_for(index, time))?,
            Fault::Blackout => thread::scope(|scope| {
                for index in 0..self.machines.len() {
                    scope.spawn(move || self.report(self.cut_power_for(index, time)));
                }
            }),
            Fault::PulledCable => self.allowing_failover(index, || {
                self.unplug(index)?;
                sleep(time);
                self.plug(index)
            })?,
            Fault::Failover => self.allowing_failover(index, || {
                self.power_off(index)?;
                self.confirm_outage(member)?;
                sleep(time);
                self.power_on(index)
            })?,
            Fault::Removal => self.allowing_failover(index, || self.replace(index))?,
            Fault::PausedDaemon => {
                let daemon = socket_peercred(UnixStream::connect(member.socket())?)?.pid;
                pause(&[daemon.as_raw_nonzero().get().try_into()?], time);
            }
            Fault::PausedAgent => {
                let mut agents = containers::running(&self.lab);
                agents.retain(|container| container.member == index && container.is_of("agent"));
                pause(
                    &Vec::from_iter(agents.iter().map(|agent| agent.pid)),
                    2 * time,
                );
            }
            Fault::FullPool => {
                lock(&self.machines[index].disk).fill()?;
                sleep(time);
                lock(&self.machines[index].disk).free()?;
            }
        }
        self.journal
            .note(&format!("{fault:?} of {} has ended.", member.name()));
        Ok(())
    }

    /// Reboots a member whose IncusOS was asked to.
    pub(super) fn reboot_if_asked(&self, index: usize) -> Result<()> {
        let member = self.member(index);
        if !member.wants_reboot() {
            return Ok(());
        }
        let _busy = lock(&self.machines[index].busy);
        // A power cut may have come first.
        if !member.wants_reboot() {
            return Ok(());
        }
        self.journal.note(&format!("{} reboots.", member.name()));
        if let Err(error) = member.shut_down() {
            self.journal
                .note(&format!("{} is reset: {error:#}", member.name()));
        }
        self.cut_power_for(index, 3 * SECOND)
    }

    fn unplug(&self, index: usize) -> Result<()> {
        self.machines[index]
            .is_unplugged
            .store(true, Ordering::Relaxed);
        self.lab.cut(self.member(index))
    }

    fn plug(&self, index: usize) -> Result<()> {
        self.lab.reconnect(self.member(index))?;
        self.machines[index]
            .is_unplugged
            .store(false, Ordering::Relaxed);
        Ok(())
    }

    fn cut_power_for(&self, index: usize, time: Duration) -> Result<()> {
        self.power_off(index)?;
        sleep(time);
        self.power_on(index)
    }

    fn power_off(&self, index: usize) -> Result<()> {
        self.unplug(index)?;
        eventually("the member is off", || {
            self.lab.cut_power(&[self.member(index)])
        })
    }

    fn power_on(&self, index: usize) -> Result<()> {
        let member = self.member(index);
        self.plug(index)?;
        eventually("the daemon is ready", || {
            // Like systemd, start a daemon again that has given up waiting for the quorum.
            if UnixStream::connect(member.socket()).is_err() {
                return member.start();
            }
            member.observer().get("/internal/ready").map(drop)
        })
    }

    /// Runs `fence-confirm`, which refuses until Incus lists the member as offline.
    fn confirm_outage(&self, member: &Member) -> Result<()> {
        for _ in 0..4 {
            sleep(15 * SECOND);
            if self.fence(member.name())?.code == Some(0) {
                break;
            }
        }
        Ok(())
    }

    fn replace(&self, index: usize) -> Result<()> {
        let (member, name) = (self.member(index), self.member(index).name());
        self.power_off(index)?;
        eventually("the member is offline", || {
            member.wait_listed(&self.observer(), "Offline")
        })?;
        let mut copies = Vec::new();
        for unit in Unit::ALL {
            let copy = self
                .newest(unit, PointKind::Copy)?
                .filter(|copy| copy.member.as_deref() != Some(name));
            if copy.is_none() && !self.has_volumes_beside(unit, name)? {
                self.journal
                    .note(&format!("Skipped: {name} has the only disk of {unit:?}."));
                return self.power_on(index);
            }
            copies.extend(copy);
        }
        let stores = self.stores(&copies)?;
        lock(&self.witness).judge.destroy_disk(name, &stores);
        fs::remove_file(operators_socket(member))?;
        // A busy cluster can fail a join halfway. The machine then needs a new installation.
        eventually("the new machine has joined", || {
            self.remove_and_join(index).inspect_err(|error| {
                self.journal
                    .note(&format!("{name} has not joined: {error:#}"))
            })
        })?;
        Ok(symlink(member.socket(), operators_socket(member))?)
    }

    fn remove_and_join(&self, index: usize) -> Result<()> {
        let (member, name) = (self.member(index), self.member(index).name());
        self.power_off(index)?;
        eventually("the member is removed", || {
            self.incus(&format!("cluster remove {name} --force --yes"))?;
            ensure!(
                !self
                    .observer()
                    .exists(&format!("/1.0/cluster/members/{name}"))?,
                "Incus still lists {name}"
            );
            Ok(())
        })?;

        member.reinstall()?;
        let disk = Disk::new(&self.lab)?;
        disk.give_to(member, POOL)?;
        *lock(&self.machines[index].disk) = disk;
        self.plug(index)?;
        let other = self
            .members_by_health()
            .into_iter()
            .find(|other| other.name() != name);
        let other = other.context("no other member")?;
        let connect = || Ok(TcpStream::connect((other.address(), 8443))?);
        eventually("the machine reaches the cluster", || {
            in_network(&member.network(), connect)
        })?;
        cluster::join(other, member, name)
    }

    /// Whether another member has the unit's live volumes.
    fn has_volumes_beside(&self, unit: Unit, member: &str) -> Result<bool> {
        let path = format!("/1.0/storage-pools/{POOL}/volumes/custom?recursion=1");
        let listed = eventually("Incus lists the volumes", || self.observer().list(&path))?;
        Ok(unit.volumes().all(|volume| {
            listed
                .iter()
                .any(|stored| stored["name"] == volume.name && stored["location"] != member)
        }))
    }
}
